package testimony

import (
	"errors"
	"os"
	"reflect"
	"testing"
)

type entry struct {
	Name string
	Data []byte
}

// The test binary is its own model program.
func init() {
	if os.Getenv("SERVE_LONGEST") != "" {
		longest := Model[[]byte, entry]{Step: func(held []byte, _ string, e entry) []Outcome[[]byte] {
			if len(e.Data) > len(held) {
				held = e.Data
			}
			return []Outcome[[]byte]{{Answer: []any{e.Name, held}, Next: held}}
		}}
		if longest.Serve() != nil {
			os.Exit(1)
		}
		os.Exit(0)
	}
	if os.Getenv("SERVE_TICKETS") == "" {
		return
	}
	tickets := Model[int, int]{Step: func(next int, f string, count int) []Outcome[int] {
		if f != "take" {
			return nil
		}
		return []Outcome[int]{{Answer: next, Next: next + count}}
	}}
	if tickets.Serve() != nil {
		os.Exit(1)
	}
	os.Exit(0)
}

func TestAModelJudgesAndAnUnknownFunctionIsNoViolation(t *testing.T) {
	t.Setenv("SERVE_TICKETS", os.Args[0])
	check := func(f string, tickets ...int) error {
		history := NewRecorder("own")
		for _, ticket := range tickets {
			_, _ = history.Do(f, nil, 2, func() (any, error) { return ticket, nil })
		}
		return Check(history, "--model-program", `"$SERVE_TICKETS"`)
	}
	if err := check("take", 0, 2, 4); err != nil {
		t.Error(err)
	}
	if err := check("take", 0, 2, 2); !errors.Is(err, ErrViolation) {
		t.Error(err)
	}
	if err := check("steal", 0); err == nil || errors.Is(err, ErrViolation) {
		t.Error(err)
	}
}

func TestAModelSeesTheBytesThatTheTestSaw(t *testing.T) {
	t.Setenv("SERVE_LONGEST", os.Args[0])
	for kept, want := range map[string]error{"ab": nil, "\xfe": ErrViolation} {
		history := NewRecorder("own")
		history.Do("offer", nil, entry{"\x80", []byte("ab")}, returns([]string{"\x80", "ab"}, nil))
		history.Do("offer", nil, entry{mark, []byte{0xfe}}, returns([]string{mark, kept}, nil))
		if got := Check(history, "--model-program", `"$SERVE_LONGEST"`); !errors.Is(got, want) {
			t.Errorf("%q: got %v, want %v", kept, got, want)
		}
	}
}

func TestAStateThatJSONWouldLoseIsNoticed(t *testing.T) {
	state := map[string][]struct{ Shown, lost int }{}
	if name := hiddenField(reflect.TypeOf(state), map[reflect.Type]bool{}); name != "lost" {
		t.Error(name)
	}
}
