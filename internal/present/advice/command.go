package advice

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Command is a command line without the leading "choir".
type Command []Word

// Word is one word of a command line, quoted for a shell.
type Word struct {
	Text        string `json:"text"`
	Placeholder bool   `json:"placeholder,omitempty"` // the user must replace it
}

// pattern is unexported so that callers must pass a constant, which a test can find and parse.
type pattern string

var (
	placeholder = regexp.MustCompile(`^[A-Z][A-Z_]*(\.\.\.)?$`)
	plainWord   = regexp.MustCompile(`^[\pL\pM\pN_./:@=,+-]+$`)
)

// Choir returns a command. The pattern has all required flags and arguments, and its upper-case
// words are placeholders. The values replace them in order. A placeholder whose value is missing or
// empty is left for the user.
func Choir(p pattern, values ...any) Text {
	var c Command
	for text := range strings.FieldsSeq(string(p)) {
		w := Word{Text: text, Placeholder: placeholder.MatchString(text)}
		if w.Placeholder && len(values) > 0 {
			if value := fmt.Sprint(values[0]); value != "" {
				w = Word{Text: quote(value)}
			}
			values = values[1:]
		}
		c = append(c, w)
	}
	return Text{{Command: c}}
}

// quote makes a value one word of a shell command. It prefers double quotes, which also work on
// Windows.
func quote(value string) string {
	switch {
	case plainWord.MatchString(value):
		return value
	case !strings.ContainsAny(value, "\"$`!") && !strings.Contains(value+`\`, `\\`):
		return `"` + value + `"`
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// cutRedirection separates the arguments from a final "> FILE".
func (c Command) cutRedirection() (args, redirection Command) {
	if i := slices.Index(c, Word{Text: ">"}); i >= 0 {
		return c[:i], c[i:]
	}
	return c, nil
}

func (c Command) startsWith(name string) bool {
	words := strings.Fields(name)
	return len(c) >= len(words) && slices.EqualFunc(c[:len(words)], words,
		func(w Word, text string) bool { return w.Text == text })
}
