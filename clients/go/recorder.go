package testimony

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"reflect"
	"sync"
	"time"
)

// A Recorder holds the history of one test, on one clock. Goroutines may share it.
type Recorder struct {
	model string
	start time.Time

	mutex     sync.Mutex
	lines     bytes.Buffer
	time      time.Duration
	processes int
	counts    Counts
	updates   updates
	idle      []*Process
	// An append may have completed a character that an earlier value had begun.
	joinsBytes bool
	// The first event that could not be recorded. Without it, the history would be a lie.
	err error
}

// A Process is a client that runs one operation at a time.
type Process struct {
	recorder *Recorder
	busy     sync.Mutex
	number   int
}

// Counts says how many operations have each outcome. Open ones count as unknown.
type Counts struct {
	Completed, Failed, Unknown int
}

type event map[string]any

// NewRecorder starts a history of a model, such as "kv" or "queue".
func NewRecorder(model string) *Recorder {
	r := &Recorder{model: model, start: time.Now()}
	header := event{"testimony": 1, "model": model}
	if os.Getenv("TESTIMONY_HISTORY") != "" {
		// A run places the operations of its workload program among its faults by this time.
		header["started"] = r.start.Format(time.RFC3339Nano)
	}
	r.err = json.NewEncoder(&r.lines).Encode(header)
	return r
}

// Process returns a new sequential client, for locks and for session guarantees.
func (r *Recorder) Process() *Process {
	return &Process{recorder: r, number: r.number()}
}

// Do is like Process.Do, on any idle process.
func (r *Recorder) Do(f string, key, value any, call func() (any, error)) (any, error) {
	var process *Process
	r.mutex.Lock()
	if r.model == "mutex" {
		r.err = errors.New("a lock belongs to a process: use Recorder.Process")
	}
	if last := len(r.idle) - 1; last >= 0 {
		process, r.idle = r.idle[last], r.idle[:last]
	}
	r.mutex.Unlock()
	if process == nil {
		process = r.Process()
	}
	defer func() {
		r.mutex.Lock()
		defer r.mutex.Unlock()
		r.idle = append(r.idle, process)
	}()
	return process.Do(f, key, value, call)
}

// Do records the invocation, runs call, and records and returns its result: the value read,
// whether a cas matched, or nil. After a panic or any error but ErrFailed and ErrElsewhere, the
// outcome is unknown.
func (p *Process) Do(f string, key, value any, call func() (any, error)) (any, error) {
	p.busy.Lock()
	defer p.busy.Unlock()
	r := p.recorder
	if pair, is := value.([2]uint8); is && f == "cas" {
		value = []any{pair[0], pair[1]}
	}
	if key != nil {
		// The call may reuse the key's buffer.
		key = r.snapshot(key)
	}
	argument := r.snapshot(value)
	r.countCall(f, value, argument)
	p.record(f, key, event{"type": "invoke", "value": argument})
	end := event{"type": "info", "error": "the call did not return"}
	defer func() {
		p.record(f, key, end)
		// After a timeout, a process may hold the lock and must be able to release it.
		if end["type"] == "info" && r.model != "mutex" {
			p.number = r.number()
		}
	}()
	result, err := call()
	switch {
	case err == nil:
		end = r.completion(f, value, result)
	case errors.Is(err, ErrFailed), errors.Is(err, ErrElsewhere):
		end = event{"type": "fail", "error": err.Error()}
	default:
		end["error"] = err.Error()
	}
	return result, err
}

// WriteTo writes the history so far as JSON lines. Open operations count as unknown.
func (r *Recorder) WriteTo(out io.Writer) (int64, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.err != nil {
		return 0, r.err
	}
	if r.joinsBytes {
		return writeEachByteEscaped(r.lines.Bytes(), out)
	}
	return bytes.NewReader(r.lines.Bytes()).WriteTo(out)
}

// Counts returns the numbers of operations so far, for a test to assert that enough completed.
func (r *Recorder) Counts() Counts {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.counts
}

// The checker joins appended strings by their spelling, which must then not depend on where the
// bytes of a character were split.
func writeEachByteEscaped(lines []byte, out io.Writer) (int64, error) {
	var respelt bytes.Buffer
	for _, line := range bytes.Split(bytes.TrimSpace(lines), []byte("\n")) {
		var fields any
		err := decode(line, reflect.ValueOf(&fields).Elem())
		if err == nil {
			line, err = encode(fields, escapeEachByte)
		}
		if err != nil {
			return 0, err
		}
		respelt.Write(append(line, '\n'))
	}
	return respelt.WriteTo(out)
}

// snapshot encodes a value as it is now.
func (r *Recorder) snapshot(value any) json.RawMessage {
	encoded, err := encode(value, escape)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.err == nil {
		r.err = err
	}
	return encoded
}

func (r *Recorder) countCall(f string, value any, encoded json.RawMessage) {
	var text string
	isText := f == "append" && r.model == "kv" && json.Unmarshal(encoded, &text) == nil
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.joinsBytes = r.joinsBytes || isText && startsInsideACharacter(unescape(text))
	if isUpdate(r.model, f, value) {
		r.updates.called++
	}
}

func (r *Recorder) completion(f string, argument, result any) event {
	// encoding/json writes an empty slice as null if it is nil.
	if list := reflect.ValueOf(result); list.Kind() == reflect.Slice && list.IsNil() {
		if f == "drain" || argument == nil && (r.model == "set" || r.model == "log") {
			result = []any{}
		}
	}
	answer := r.snapshot(result)
	r.mutex.Lock()
	r.updates.complete(isUpdate(r.model, f, argument), answer)
	r.mutex.Unlock()
	switch {
	case r.model == "own":
		return event{"type": "ok", "result": answer}
	case f == "cas":
		return event{"type": "ok", "swapped": answer}
	case f == "read" && (r.model == "log" || r.model == "watch") && argument != nil:
		return event{"type": "ok", "result": answer}
	case f == "read", f == "get", f == "dequeue", f == "drain", f == "txn", f == "generate":
		return event{"type": "ok", "value": answer}
	case result == nil:
		return event{"type": "ok"}
	default:
		return event{"type": "ok", "result": answer}
	}
}

func (r *Recorder) number() int {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.processes++
	return r.processes - 1
}

func (p *Process) record(f string, key any, e event) {
	r := p.recorder
	r.mutex.Lock()
	defer r.mutex.Unlock()
	// Equal times mean "concurrent", so a coarse clock would hide violations.
	r.time++
	if now := time.Since(r.start); now > r.time {
		r.time = now
	}
	e["time"], e["process"], e["f"] = r.time, p.number, escape(f)
	if key != nil {
		e["key"] = key
	}
	switch e["type"] {
	case "invoke":
		r.counts.Unknown++
	case "ok":
		r.counts.Unknown--
		r.counts.Completed++
	case "fail":
		r.counts.Unknown--
		r.counts.Failed++
	}
	if r.err == nil {
		r.err = json.NewEncoder(&r.lines).Encode(e)
	}
}
