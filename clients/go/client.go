// Package testimony writes clients for Testimony, records histories in your tests, and checks them.
package testimony

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"sort"
	"strconv"
	"sync"
	"time"
)

const protocol = 1

var (
	// ErrFailed says that an operation did not take effect, and never will. A timeout does not
	// prove that. Wrap it to give a reason.
	ErrFailed = errors.New("failed")
	// ErrElsewhere is like ErrFailed, and Testimony tries the next node.
	ErrElsewhere = errors.New("elsewhere")
)

// A Call is one operation on one node. Its numbers are json.Number, which prints as its digits.
type Call struct {
	Process         int64
	Node, Host      string
	Port            int
	F, Key          string
	Value, Old, New any

	// The run's workload, and what --isolation asks of the database.
	Workload, Isolation string
}

// Address returns the node's host and port, for net.Dial.
func (c Call) Address() string {
	return net.JoinHostPort(c.Host, strconv.Itoa(c.Port))
}

// Functions maps the names of operations to the code that calls your system. Calls run
// concurrently, and their context ends when Testimony stops waiting. Any error but ErrFailed and
// ErrElsewhere makes the outcome unknown.
type Functions map[string]func(context.Context, Call) (any, error)

// Serve answers Testimony's calls until standard input ends. It points os.Stdout at standard
// error, so that a stray print cannot break the protocol.
func Serve(functions Functions) {
	answers := os.Stdout
	os.Stdout = os.Stderr
	if err := serve(functions, os.Stdin, answers); !errors.Is(err, io.EOF) {
		log.Fatal(err)
	}
}

type request struct {
	Call
	ID        int64
	Protocol  int
	TimeoutMs int64 `json:"timeout_ms"`
}

type answer struct {
	ID    int64           `json:"id"`
	Type  string          `json:"type"`
	Value json.RawMessage `json:"value,omitempty"`
	Error string          `json:"error,omitempty"`
}

func serve(functions Functions, in io.Reader, out io.Writer) error {
	requests, answers := json.NewDecoder(in), json.NewEncoder(out)
	requests.UseNumber()
	var init request
	if err := requests.Decode(&init); err != nil {
		return err
	}
	if init.Protocol != protocol {
		return fmt.Errorf("testimony speaks protocol %d: upgrade this module", init.Protocol)
	}
	names := []string{}
	for name := range functions {
		names = append(names, name)
	}
	sort.Strings(names)
	if err := answers.Encode(outcome(init.ID, names, nil)); err != nil {
		return err
	}
	timeout := time.Duration(init.TimeoutMs) * time.Millisecond
	var writing sync.Mutex
	for {
		var next request
		if err := requests.Decode(&next); err != nil {
			return err
		}
		next.Workload, next.Isolation = init.Workload, init.Isolation
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			value, err := functions[next.F](ctx, next.Call)
			writing.Lock()
			defer writing.Unlock()
			// Writing fails only after Testimony has gone, and then standard input ends too.
			_ = answers.Encode(outcome(next.ID, value, err))
		}()
	}
}

func outcome(id int64, value any, err error) answer {
	var encoded []byte
	if err == nil {
		encoded, err = encode(value, escape)
	}
	switch {
	case err == nil:
		return answer{ID: id, Type: "ok", Value: encoded}
	case errors.Is(err, ErrElsewhere):
		return answer{ID: id, Type: "elsewhere", Error: err.Error()}
	case errors.Is(err, ErrFailed):
		return answer{ID: id, Type: "fail", Error: err.Error()}
	default:
		return answer{ID: id, Type: "unknown", Error: err.Error()}
	}
}
