package testimony

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
)

// An Outcome is a possible answer to a call (nil is none), and the state after it.
type Outcome[S any] struct {
	Answer any
	Next   S
}

// A Model says how an object with states S answers calls with arguments V. Both travel as JSON.
type Model[S, V any] struct {
	Initial S
	// Step returns every possible outcome. An empty slice says that the call cannot take effect
	// in this state; nil says that the model does not know the function, which is an error.
	Step func(state S, f string, value V) []Outcome[S]
	// Reads never change the state, and Overwrites do not depend on it.
	Reads, Overwrites []string
}

// Serve answers `testimony check --model-program` until standard input ends.
func (m Model[S, V]) Serve() error {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	// From here on, a stray Println cannot break the protocol.
	os.Stdout = os.Stderr
	if field := hiddenField(reflect.TypeOf(m.Initial), map[reflect.Type]bool{}); field != "" {
		return fmt.Errorf("the state's field %s would be lost in JSON: export it", field)
	}
	line := event{"initial": exact{m.Initial}, "reads": m.Reads, "overwrites": m.Overwrites}
	for {
		if err := out.Encode(line); err != nil {
			return err
		}
		var asked struct {
			ID    int64
			State S
			F     string
			Value V
		}
		var question json.RawMessage
		if err := in.Decode(&question); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := decode(question, reflect.ValueOf(&asked).Elem()); err != nil {
			return err
		}
		outcomes := m.Step(asked.State, asked.F, asked.Value)
		if outcomes == nil {
			return fmt.Errorf("the model has no function %q", asked.F)
		}
		pairs := make([][2]any, len(outcomes))
		for at, outcome := range outcomes {
			pairs[at] = [2]any{exact{outcome.Answer}, exact{outcome.Next}}
		}
		line = event{"id": asked.ID, "outcomes": pairs}
	}
}

// hiddenField names an unexported field. A model that forgets it would accuse a correct system.
func hiddenField(of reflect.Type, seen map[reflect.Type]bool) string {
	if of == nil || seen[of] || of.Implements(jsonMarshaler) {
		return ""
	}
	seen[of] = true
	switch of.Kind() {
	case reflect.Array, reflect.Slice, reflect.Map, reflect.Pointer:
		return hiddenField(of.Elem(), seen)
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(of) {
			if !field.IsExported() && !field.Anonymous {
				return field.Name
			}
			if name := hiddenField(field.Type, seen); name != "" {
				return name
			}
		}
	}
	return ""
}
