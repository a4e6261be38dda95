// Package advice holds sentences that offer commands. A command stays a value until it is shown, so
// that a page can mark it, mark its placeholders, and add the reader's context:
//
//	fix := advice.New("run ", advice.Choir("job update JOB FILE", "daily"), " again")
//	fix.String() // run choir job update daily FILE again
//
// TestAdviceParses in cmd/choir parses every command with the real command line.
package advice

import (
	"fmt"
	"slices"
	"strings"
)

// Text is a sentence, or part of one.
type Text []Part

// Part is either prose or a command.
type Part struct {
	Prose   string  `json:"text,omitempty"`
	Command Command `json:"command,omitempty"`
}

// New concatenates its arguments. A Text keeps its commands, and any other value becomes prose.
func New(parts ...any) (t Text) {
	for _, part := range parts {
		if text, ok := part.(Text); ok {
			t = append(t, text...)
		} else if prose := fmt.Sprint(part); prose != "" {
			t = append(t, Part{Prose: prose})
		}
	}
	return t
}

// Prose returns a text for each sentence.
func Prose(sentences ...string) (texts []Text) {
	for _, sentence := range sentences {
		texts = append(texts, New(sentence))
	}
	return texts
}

// Commands returns the text's commands without its prose.
func (t Text) Commands() (all []Text) {
	for _, part := range t {
		if part.Command != nil {
			all = append(all, Text{part})
		}
	}
	return all
}

// Join concatenates texts with a separator between them.
func Join(texts []Text, separator string) (t Text) {
	for i, text := range texts {
		if i > 0 {
			t = append(t, Part{Prose: separator})
		}
		t = append(t, text...)
	}
	return t
}

// Split cuts the prose at each separator. It never cuts a command.
func (t Text) Split(separator string) (all []Text) {
	var current Text
	for _, part := range t {
		if part.Command != nil {
			current = append(current, part)
			continue
		}
		for i, prose := range strings.Split(part.Prose, separator) {
			if i > 0 {
				all = append(all, current)
				current = nil
			}
			current = append(current, Part{Prose: prose})
		}
	}
	if current != nil {
		all = append(all, current)
	}
	return all
}

// String returns the text for a reader whose context is unknown.
func (t Text) String() string { return t.In(Context{}) }

// In returns the text with the flags that its commands need in a context.
func (t Text) In(c Context) string {
	var b strings.Builder
	for _, part := range t {
		b.WriteString(part.Prose)
		if part.Command == nil {
			continue
		}
		b.WriteString("choir")
		args, redirection := part.Command.cutRedirection()
		for _, w := range slices.Concat(args, c.flags(part.Command.runner()), redirection) {
			b.WriteString(" " + w.Text)
		}
	}
	return b.String()
}
