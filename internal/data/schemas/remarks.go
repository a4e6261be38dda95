package schemas

import (
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// IsRemark reports whether a trimmed cell has words, such as "not weighed", in place of a number, a
// date or a duration. A cell that starts like a value, such as "12 kg", is not a remark: its format
// has probably changed, which must not pass silently.
func IsRemark(text string) bool {
	if !strings.ContainsFunc(text, unicode.IsDigit) {
		return true
	}
	if first, _ := utf8.DecodeRuneInString(text); !unicode.IsLetter(first) {
		return false
	}
	_, unit := CutUnit(text)
	_, isDuration := ParseDuration(text)
	_, err := ReadTime(text, time.UTC)
	return unit == "" && !isDuration && err != nil
}
