package testimony

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

var (
	jsonMarshaler = reflect.TypeOf((*json.Marshaler)(nil)).Elem()
	textMarshaler = reflect.TypeOf((*encoding.TextMarshaler)(nil)).Elem()
)

// exact is written like encoding/json writes its value, except that bytes count as the string that
// they hold, at any depth, and strings keep their invalid UTF-8. encoding/json would write the
// first in base64, and replace the second by U+FFFD.
type exact struct{ value any }

func (e exact) MarshalJSON() ([]byte, error) {
	return encode(e.value, escape)
}

func encode(value any, spell spelling) (json.RawMessage, error) {
	// This also refuses a value that contains itself, which respell would follow for ever.
	usual, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	if other, differs := spell.respell(reflect.ValueOf(value)); differs {
		return json.Marshal(other)
	}
	return usual, nil
}

// A spelling turns any string into valid UTF-8.
type spelling func(string) string

// respell returns what to write in place of a value, and whether that differs from what
// encoding/json would write.
func (spell spelling) respell(v reflect.Value) (any, bool) {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil, false
	}
	same := v.Interface()
	if v.CanAddr() && v.Kind() != reflect.Pointer {
		// encoding/json then also finds the methods of the pointer.
		same = v.Addr().Interface()
	}
	switch own := same.(type) {
	case json.Marshaler:
		return same, false
	case encoding.TextMarshaler:
		text, _ := own.MarshalText()
		return spell.text(string(text), same)
	}
	if isNil(v) {
		return nil, false
	}
	switch v.Kind() {
	case reflect.String:
		return spell.text(v.String(), same)
	case reflect.Pointer:
		return spell.respell(v.Elem())
	case reflect.Slice, reflect.Array:
		return spell.list(v)
	case reflect.Map:
		return spell.entries(v)
	case reflect.Struct:
		return spell.fields(v, same)
	default:
		return same, false
	}
}

func (spell spelling) text(text string, same any) (any, bool) {
	if spelt := spell(text); spelt != text {
		return spelt, true
	}
	return same, false
}

func (spell spelling) list(v reflect.Value) (any, bool) {
	if holdsBytes(v.Type()) {
		held := make([]byte, v.Len())
		for at := range held {
			held[at] = byte(v.Index(at).Uint())
		}
		return spell(string(held)), true
	}
	list, differs := make([]any, v.Len()), false
	for at := range list {
		element, changed := spell.respell(v.Index(at))
		list[at], differs = element, differs || changed
	}
	return list, differs
}

func (spell spelling) entries(v reflect.Value) (any, bool) {
	entries, differs := map[string]any{}, false
	for entry := v.MapRange(); entry.Next(); {
		name := keyName(entry.Key())
		value, changed := spell.respell(entry.Value())
		entries[spell(name)], differs = value, differs || changed || spell(name) != name
	}
	return entries, differs
}

// fields leaves it to encoding/json which fields are written, and under which names.
func (spell spelling) fields(v reflect.Value, same any) (any, bool) {
	var written map[string]json.RawMessage
	if usual, err := json.Marshal(same); err != nil || json.Unmarshal(usual, &written) != nil {
		return same, false
	}
	fields, differs := map[string]any{}, false
	places := fieldsByName(v.Type())
	for name, usual := range written {
		fields[name] = usual
		if place, known := places[name]; known {
			if other, changed := spell.respell(v.FieldByIndex(place.Index)); changed {
				fields[name], differs = other, true
			}
		}
	}
	return fields, differs
}

// fieldsByName finds the field behind each name in JSON: the least nested, and of those one whose
// tag gives the name.
func fieldsByName(of reflect.Type) map[string]reflect.StructField {
	found, seen := map[string]reflect.StructField{}, map[reflect.Type]bool{}
	for queue := []reflect.StructField{{Type: of}}; len(queue) > 0; queue = queue[1:] {
		outer := queue[0]
		if seen[outer.Type] {
			continue
		}
		seen[outer.Type] = true
		for at := 0; at < outer.Type.NumField(); at++ {
			field := outer.Type.Field(at)
			field.Index = append(append([]int{}, outer.Index...), at)
			tag := field.Tag.Get("json")
			name, _, _ := strings.Cut(tag, ",")
			isTagged := name != ""
			if field.Anonymous && field.Type.Kind() == reflect.Pointer {
				field.Type = field.Type.Elem()
			}
			if field.Anonymous && !isTagged && field.Type.Kind() == reflect.Struct {
				queue = append(queue, field)
				continue
			}
			if !isTagged {
				name = field.Name
			}
			rival, taken := found[name]
			wins := !taken || isTagged && len(rival.Index) == len(field.Index)
			if wins && field.IsExported() && tag != "-" {
				found[name] = field
			}
		}
	}
	return found
}

// keyName returns the name that encoding/json gives a map's key, with its invalid UTF-8 intact.
func keyName(key reflect.Value) string {
	if key.Kind() == reflect.String {
		return key.String()
	}
	if own, is := key.Interface().(encoding.TextMarshaler); is && !isNil(key) {
		text, _ := own.MarshalText()
		return string(text)
	}
	if key.CanInt() {
		return strconv.FormatInt(key.Int(), 10)
	}
	if key.CanUint() {
		return strconv.FormatUint(key.Uint(), 10)
	}
	return ""
}

// holdsBytes says whether a slice or an array is a string of bytes.
func holdsBytes(list reflect.Type) bool {
	element := reflect.PointerTo(list.Elem())
	isByte := list.Elem().Kind() == reflect.Uint8
	return isByte && !element.Implements(jsonMarshaler) && !element.Implements(textMarshaler)
}

func isNil(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map:
		return v.IsNil()
	default:
		return false
	}
}
