package testimony

import (
	"encoding/json"
	"errors"
	"math/big"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestEveryShortStringHasASpellingOfItsOwn(t *testing.T) {
	pieces := []string{"", "e", "9", "\xe9", "\xc3", "\xa9", "\xef\xb7", "\x90", mark, "\ufffd"}
	texts := []string{""}
	for length := 0; length < 4; length++ {
		var longer []string
		for _, text := range texts {
			for _, piece := range pieces {
				longer = append(longer, text+piece)
			}
		}
		texts = longer
	}
	for _, text := range texts {
		for _, spelt := range []string{escape(text), escapeEachByte(text)} {
			if !utf8.ValidString(spelt) || unescape(spelt) != text {
				t.Fatalf("%q became %q", text, spelt)
			}
		}
		if utf8.ValidString(text) && !strings.Contains(text, mark) && escape(text) != text {
			t.Fatalf("%q was changed", text)
		}
	}
}

type digest []byte

type revision struct {
	Sum  digest
	Name string
}

type row struct {
	revision
	*Extra
	Name    string            `json:"Name"`
	Cells   map[string][]byte `json:"cells"`
	ByPort  map[uint16]any
	ID      [2]byte
	Empty   []byte `json:",omitempty"`
	Skipped []byte `json:"-"`
	Count   int64  `json:",string"`
	Address net.IP
}

type Extra struct{ Note *string }

func TestBytesAreTextAtAnyDepthAndComeBack(t *testing.T) {
	note := "\xff"
	value := row{
		revision: revision{Sum: digest("é")}, Extra: &Extra{&note}, Name: "\x80", ID: [2]byte{'o', 'k'},
		Cells:  map[string][]byte{"\x81": {}, "\x82": nil},
		ByPort: map[uint16]any{80: []any{"\x83", json.Number("9007199254740993")}},
		Count:  3, Address: net.ParseIP("127.0.0.1"),
	}
	want := strings.ReplaceAll(`{"Address":"127.0.0.1","ByPort":{"80":["~83",9007199254740993]},`+
		`"Count":"3","ID":"ok","Name":"~80","Note":"~ff","Sum":"é","cells":{"~81":"","~82":null}}`,
		"~", mark)
	got, err := encode(value, escape)
	if err != nil || string(got) != want {
		t.Fatalf("got %s, %v", got, err)
	}
	var back row
	if err := decode(got, reflect.ValueOf(&back).Elem()); !reflect.DeepEqual(back, value) {
		t.Errorf("got %#v, %v", back, err)
	}
}

func TestValuesWithoutBytesAreWrittenAsEncodingJSONWritesThem(t *testing.T) {
	for _, value := range []any{
		nil, "<é\ufffd>", 1.5, []int(nil), big.NewInt(7), time.Unix(0, 0), json.RawMessage(`[1]`),
		(*net.IP)(nil), map[int]string{2: "b"}, struct{ Z, A any }{1, "a"},
	} {
		got, _ := encode(value, escape)
		if want, _ := json.Marshal(value); string(got) != string(want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	loop := []any{nil}
	loop[0] = loop
	if _, err := encode(loop, escape); err == nil {
		t.Error("a list that contains itself was written")
	}
}

func TestAStoreOfBytesGetsTheVerdictThatItDeserves(t *testing.T) {
	type step struct {
		f                  string
		key, value, answer any
	}
	one, two := []byte{0xf0}, []byte{0xf1}
	for name, test := range map[string]struct {
		model string
		steps []step
		want  error
	}{
		"stale": {"kv", []step{
			{"write", "k", one, nil}, {"write", "k", two, nil}, {"read", "k", nil, one},
		}, ErrViolation},
		"keys": {"kv", []step{
			{"write", one, 1, nil}, {"read", two, nil, nil}, {"read", string(one), nil, 1},
		}, nil},
		"cas": {"kv", []step{
			{"write", "k", one, nil}, {"cas", "k", [][]byte{one, two}, true}, {"read", "k", nil, two},
		}, nil},
		"small numbers": {"kv", []step{
			{"write", "k", 1, nil}, {"cas", "k", [2]uint8{1, 2}, true},
		}, nil},
		"set": {"set", []step{
			{"add", nil, "x", nil}, {"add", nil, one, nil}, {"read", nil, nil, [][]byte{{'x'}, one}},
		}, nil},
		"split character": {"kv", []step{
			{"append", "k", "ü\xc3", nil}, {"append", "k", "\xa9", nil}, {"read", "k", nil, "üé"},
		}, nil},
		"other character": {"kv", []step{
			{"append", "k", "\xc3", nil}, {"append", "k", "\xa9", nil}, {"read", "k", nil, "è"},
		}, ErrViolation},
	} {
		history := NewRecorder(test.model)
		for _, step := range test.steps {
			history.Do(step.f, step.key, step.value, returns(step.answer, nil))
		}
		if got := Check(history); !errors.Is(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
