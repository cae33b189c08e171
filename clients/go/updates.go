package testimony

import "encoding/json"

// updates counts what became of a history's updates. If none took effect, every read of an empty
// object is right, and the history passes without having tested anything.
type updates struct {
	called, declined int
	anyCompleted     bool
	// A read has returned something.
	anySeen bool
}

func isUpdate(model, f string, argument any) bool {
	switch f {
	case "read", "get", "contains", "dequeue", "drain", "txn":
		return false
	default:
		// The checker itself refuses transactions in which no read shows a write.
		// Only its program knows the functions of the model "own". Its reads seldom have arguments.
		return model != "txn" && (model != "own" || argument != nil)
	}
}

func (u *updates) complete(isUpdate bool, answer json.RawMessage) {
	switch {
	case !isUpdate:
		u.anySeen = u.anySeen || !isEmpty(answer)
	case string(answer) == "false":
		// A cas that did not match, for example.
		u.declined++
	default:
		u.anyCompleted = true
	}
}

// testNothing spares a test of what one failed or unknown update may do.
func (u updates) testNothing() bool {
	return !u.anyCompleted && !u.anySeen && u.called-u.declined > 1
}

func isEmpty(answer json.RawMessage) bool {
	switch string(answer) {
	case "null", "false", "0", `""`, "[]", "{}":
		return true
	default:
		return false
	}
}
