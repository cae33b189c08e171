package testimony

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
)

// decode reads back what exact has written, so that a model sees the bytes that the test saw.
// The target must be addressable.
func decode(raw json.RawMessage, target reflect.Value) error {
	if len(raw) == 0 || string(raw) == "null" {
		return usually(raw, target)
	}
	var text string
	isText := raw[0] == '"' && json.Unmarshal(raw, &text) == nil
	text = unescape(text)
	switch own := target.Addr().Interface().(type) {
	case json.Unmarshaler:
		return own.UnmarshalJSON(raw)
	case encoding.TextUnmarshaler:
		if isText {
			return own.UnmarshalText([]byte(text))
		}
	}
	kind := target.Kind()
	isList := kind == reflect.Slice || kind == reflect.Array
	switch {
	case kind == reflect.Pointer:
		target.Set(reflect.New(target.Type().Elem()))
		return decode(raw, target.Elem())
	case kind == reflect.Interface && target.NumMethod() == 0 && shapes[raw[0]] != nil:
		held := reflect.New(shapes[raw[0]]).Elem()
		err := decode(raw, held)
		target.Set(held)
		return err
	case kind == reflect.String && isText:
		target.SetString(text)
		return nil
	case isList && isText && holdsBytes(target.Type()):
		for at := makeRoom(target, len(text)) - 1; at >= 0; at-- {
			target.Index(at).SetUint(uint64(text[at]))
		}
		return nil
	case isList && raw[0] == '[':
		return decodeList(raw, target)
	case kind == reflect.Map && raw[0] == '{':
		return decodeMap(raw, target)
	case kind == reflect.Struct && raw[0] == '{':
		return decodeStruct(raw, target)
	default:
		return usually(raw, target)
	}
}

// shapes has the type that an `any` gets, by the first character of its JSON.
var shapes = map[byte]reflect.Type{
	'"': reflect.TypeOf(""),
	'[': reflect.TypeOf([]any{}),
	'{': reflect.TypeOf(map[string]any{}),
}

// usually decodes as encoding/json does, without rounding numbers.
func usually(raw json.RawMessage, target reflect.Value) error {
	if len(raw) == 0 {
		return nil
	}
	in := json.NewDecoder(bytes.NewReader(raw))
	in.UseNumber()
	return in.Decode(target.Addr().Interface())
}

// makeRoom returns how many of the elements fit into a slice or an array.
func makeRoom(list reflect.Value, count int) int {
	if list.Kind() == reflect.Slice {
		list.Set(reflect.MakeSlice(list.Type(), count, count))
	}
	if list.Len() < count {
		return list.Len()
	}
	return count
}

func decodeList(raw json.RawMessage, target reflect.Value) error {
	var elements []json.RawMessage
	err := json.Unmarshal(raw, &elements)
	for at := makeRoom(target, len(elements)) - 1; err == nil && at >= 0; at-- {
		err = decode(elements[at], target.Index(at))
	}
	return err
}

func decodeMap(raw json.RawMessage, target reflect.Value) error {
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(raw, &entries); err != nil {
		return err
	}
	target.Set(reflect.MakeMap(target.Type()))
	for name, entry := range entries {
		key := reflect.New(target.Type().Key()).Elem()
		value := reflect.New(target.Type().Elem()).Elem()
		spelt, _ := json.Marshal(name)
		_, isOwn := key.Addr().Interface().(encoding.TextUnmarshaler)
		if !isOwn && key.Kind() != reflect.String {
			// A number has quotes only as a key.
			spelt = []byte(name)
		}
		if err := decode(spelt, key); err != nil {
			return err
		}
		if err := decode(entry, value); err != nil {
			return err
		}
		target.SetMapIndex(key, value)
	}
	return nil
}

func decodeStruct(raw json.RawMessage, target reflect.Value) error {
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(raw, &entries); err != nil {
		return err
	}
	places := fieldsByName(target.Type())
	for name, entry := range entries {
		place, known := fieldCalled(places, name)
		// With the option `string`, the value is JSON inside a string.
		isOurs := known && !strings.Contains(place.Tag.Get("json"), ",string")
		first := entry
		if isOurs {
			// This makes the embedded structs on the way to the field.
			first = json.RawMessage("null")
		}
		alone, _ := json.Marshal(map[string]json.RawMessage{name: first})
		err := usually(alone, target)
		if err == nil && isOurs {
			var field reflect.Value
			if field, err = target.FieldByIndexErr(place.Index); err == nil {
				err = decode(entry, field)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fieldCalled prefers the exact name, and otherwise ignores case, as encoding/json does.
func fieldCalled(places map[string]reflect.StructField, name string) (reflect.StructField, bool) {
	if place, known := places[name]; known {
		return place, true
	}
	for other, place := range places {
		if strings.EqualFold(other, name) {
			return place, true
		}
	}
	return reflect.StructField{}, false
}
