package testimony

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
)

func returns(value any, err error) func() (any, error) {
	return func() (any, error) { return value, err }
}

func TestMain(m *testing.M) {
	out, err := os.MkdirTemp("", "")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(out)
	os.Setenv("TESTIMONY_OUT", out)
	m.Run()
}

func TestGoroutinesOnACorrectStorePass(t *testing.T) {
	history := NewRecorder("kv")
	var store sync.Map
	var group sync.WaitGroup
	for number := 0; number < 200; number++ {
		group.Add(1)
		go func(n int) {
			defer group.Done()
			history.Do("write", "x", n, func() (any, error) { store.Store(0, n); return nil, nil })
			history.Do("read", "x", nil, func() (any, error) { v, _ := store.Load(0); return v, nil })
		}(number)
	}
	group.Wait()
	if err := Check(history); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyAnUnknownWriteMayTakeEffectLate(t *testing.T) {
	verdicts := map[error]error{nil: ErrViolation, ErrFailed: ErrViolation, context.Canceled: nil}
	for outcome, want := range verdicts {
		history := NewRecorder("kv")
		history.Do("write", "x", 7, returns(nil, outcome))
		history.Do("read", "x", nil, returns(nil, nil))
		history.Do("read", "x", nil, returns(7, nil))
		got := Check(history)
		if !errors.Is(got, want) || got != nil && !strings.Contains(got.Error(), "read x=") {
			t.Errorf("after %v: got %v, want %v", outcome, got, want)
		}
	}
}

func TestAnswersCount(t *testing.T) {
	for _, row := range []struct {
		model, f            string
		value, right, wrong any
	}{
		{"kv", "cas", []int{1, 2}, false, true},
		{"set", "read", nil, []int(nil), []int{1}},
		{"log", "read", 0, nil, 1},
		{"queue", "dequeue", nil, nil, 1},
		{"mutex", "acquire", nil, true, false},
	} {
		for want, result := range map[error]any{nil: row.right, ErrViolation: row.wrong} {
			history := NewRecorder(row.model)
			history.Process().Do(row.f, "x", row.value, returns(result, nil))
			if got := Check(history); !errors.Is(got, want) {
				t.Errorf("%v: got %v, want %v", row, got, want)
			}
		}
	}
}

func TestAnEmptyOrIncompleteHistoryHasNoVerdict(t *testing.T) {
	incomplete := NewRecorder("kv")
	incomplete.Do("write", "x", make(chan int), returns(nil, nil))
	for _, history := range []*Recorder{NewRecorder("kv"), incomplete} {
		if err := Check(history); err == nil || errors.Is(err, ErrViolation) {
			t.Errorf("got %v", err)
		}
	}
}

func TestUpdatesOfWhichNoneTookEffectTestNothing(t *testing.T) {
	history := NewRecorder("kv")
	for number := 1; number <= 3; number++ {
		history.Do("write", "x", number, returns(nil, context.DeadlineExceeded))
		history.Do("cas", "x", []int{7, 8}, returns(false, nil))
		history.Do("read", "x", nil, returns(nil, nil))
	}
	history.Do("write", "x", 4, returns(nil, ErrFailed))
	if err := Check(history); err == nil || !strings.Contains(err.Error(), "no update completed") {
		t.Errorf("got %v", err)
	}
	if got := history.Counts(); got != (Counts{Completed: 6, Failed: 1, Unknown: 3}) {
		t.Errorf("got %v", got)
	}
	history.Do("read", "x", nil, returns(2, nil))
	if err := Check(history, "--follow"); err != nil {
		t.Error(err)
	}
}

func TestOnlyAFailureKeepsTheHistoryAndTheReport(t *testing.T) {
	out := t.TempDir()
	t.Setenv("TESTIMONY_OUT", out)
	history := NewRecorder("counter")
	history.Do("add", nil, 1, returns(nil, nil))
	history.Do("read", nil, nil, returns(1, nil))
	err := Check(history)
	if left, _ := os.ReadDir(out); err != nil || len(left) > 0 {
		t.Fatal(err, left)
	}
	history.Do("read", nil, nil, returns(5, nil))
	lines := strings.Split(Check(history).Error(), "\n")
	for _, line := range lines[len(lines)-2:] {
		_, path, _ := strings.Cut(line, ": ")
		if text, err := os.ReadFile(path); !strings.Contains(string(text), "counter") {
			t.Error(line, err)
		}
	}
}

func TestIdsAndReadsAtARevisionAreJudged(t *testing.T) {
	ids := NewRecorder("unique-ids")
	ids.Do("generate", nil, nil, returns(1, nil))
	ids.Do("generate", nil, nil, returns(1, nil))
	revisions := NewRecorder("watch")
	revisions.Do("write", "a", 1, returns(5, nil))
	revisions.Do("read", "a", 5, returns([][]any{{5, "a", 2}}, nil))
	for _, history := range []*Recorder{ids, revisions} {
		if err := Check(history); !errors.Is(err, ErrViolation) {
			t.Errorf("%s: %v", history.model, err)
		}
	}
}
