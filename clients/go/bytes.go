package testimony

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"
)

// JSON holds only text, so a byte that is not part of any is written as this mark and two hex
// digits. Unicode reserves U+FDD0 for a program's internal use. Where it occurs all the same, its
// own bytes are escaped, so that two different strings never get the same spelling.
const mark = "\ufdd0"

// escape leaves valid UTF-8 as it is.
func escape(text string) string {
	if utf8.ValidString(text) && !strings.Contains(text, mark) {
		return text
	}
	var out strings.Builder
	for text != "" {
		letter, size := utf8.DecodeRuneInString(text)
		if letter == utf8.RuneError && size == 1 || text[:size] == mark {
			out.WriteString(escapeEachByte(text[:size]))
		} else {
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}

// escapeEachByte leaves only ASCII as it is. Unlike with escape, the spelling of two joined strings
// is always their spellings joined.
func escapeEachByte(text string) string {
	var out strings.Builder
	for _, b := range []byte(text) {
		if b < utf8.RuneSelf {
			out.WriteByte(b)
		} else {
			out.WriteString(mark + hex.EncodeToString([]byte{b}))
		}
	}
	return out.String()
}

// unescape undoes both.
func unescape(text string) string {
	parts := strings.Split(text, mark)
	for at := 1; at < len(parts); at++ {
		part := parts[at]
		parts[at] = mark + part
		if len(part) >= 2 {
			if b, err := hex.DecodeString(part[:2]); err == nil {
				parts[at] = string(b) + part[2:]
			}
		}
	}
	return strings.Join(parts, "")
}

// startsInsideACharacter says whether a string may complete a character that another has begun.
func startsInsideACharacter(text string) bool {
	return text != "" && !utf8.RuneStart(text[0])
}
