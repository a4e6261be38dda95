// Package reasons identifies choir's own messages by code, so that no behaviour depends on their
// wording. It covers why a node declines, why a job is in its state, stored validation warnings,
// and remote errors.
//
//	why := reasons.New(reasons.NoTable, "orders")
//	why.Is(reasons.NoTable) // for programs
//	why.String()            // for people: "it has no table orders"
//	why.Sentence()          // for files, the log and other machines, beside the code
//
// Older versions know only sentences. legacy.go has those that they store or parse, and decodes
// them. Package reasonpb puts reasons on the wire.
package reasons

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/usererr"
)

// Code identifies a reason. Codes are stored and sent, so a released one never changes.
type Code string

// Error makes a code a target for errors.Is.
func (c Code) Error() string { return string(c) }

// list is the code of several reasons that are shown one after the other.
const list Code = "LIST"

// Reason is a message as a code with arguments. It is immutable. nil means that there is no reason,
// and every method accepts it.
type Reason struct {
	Code Code      `json:",omitempty"` // empty for plain text
	Args []*Reason `json:",omitempty"` // plain texts, or the reasons that caused this one
	// Text is the plain text, or the sentence with which the reason was received or stored. That is
	// shown if this program does not know the code.
	Text string `json:",omitempty"`
}

// New returns a reason. An argument is a *Reason, or a value that fmt.Sprint turns into plain text.
func New(code Code, args ...any) *Reason {
	r := &Reason{Code: code}
	for _, arg := range args {
		nested, ok := arg.(*Reason)
		if !ok {
			nested = Plain(fmt.Sprint(arg))
		}
		r.Args = append(r.Args, cmp.Or(nested, &Reason{}))
	}
	return r
}

// Plain returns a reason without a code, such as a system's error or an operator's note. It returns
// nil for an empty text.
func Plain(text string) *Reason {
	if text == "" {
		return nil
	}
	return &Reason{Text: text}
}

// Join combines the reasons that are not nil. They are shown with semicolons between them.
func Join(parts ...*Reason) *Reason {
	parts = slices.DeleteFunc(slices.Clone(parts), func(r *Reason) bool { return r == nil })
	if len(parts) <= 1 {
		return cmp.Or(parts...)
	}
	return &Reason{Code: list, Args: parts}
}

// Is reports whether the reason itself has the code.
func (r *Reason) Is(code Code) bool {
	return r != nil && (r.Code == code || r.Code == legacy && legacyMatches(r.Text, code))
}

// Has reports whether the reason or one of its causes has the code.
func (r *Reason) Has(code Code) bool {
	return r != nil &&
		(r.Is(code) || slices.ContainsFunc(r.Args, func(arg *Reason) bool { return arg.Has(code) }))
}

// String renders the reason for people, in this program's wording.
func (r *Reason) String() string {
	switch {
	case r == nil:
		return ""
	case !r.renderable():
		return r.Text
	}
	return r.render(cmp.Or(texts[r.Code], frozen[r.Code]), (*Reason).String)
}

// Sentence returns the text to store or send beside the code. Older versions can parse it, however
// String words the reason.
func (r *Reason) Sentence() string {
	switch {
	case r == nil:
		return ""
	case r.Text != "" || !r.renderable():
		return r.Text
	}
	sentence := r.render(cmp.Or(frozen[r.Code], texts[r.Code]), (*Reason).Sentence)
	return withLegacyPhrase(sentence, r.Code)
}

// Err returns an error whose text is the sentence, and that matches the code in errors.Is.
func (r *Reason) Err() error { return usererr.WithKind(errors.New(r.Sentence()), r.Code) }

// Shorten returns a reason whose sentence has at most limit bytes. If it must cut the sentence, it
// drops the arguments, which would reveal the rest.
func (r *Reason) Shorten(limit int) *Reason {
	text := r.Sentence()
	if len(text) <= limit {
		return r
	}
	return &Reason{Code: r.Code, Text: strings.ToValidUTF8(text[:limit-len("…")], "") + "…"}
}

// renderable reports whether this program knows the code, and can show each argument.
func (r *Reason) renderable() bool {
	format := cmp.Or(texts[r.Code], frozen[r.Code])
	known := r.Code == list && len(r.Args) > 0 ||
		format != "" && strings.Count(format, "%s") == len(r.Args)
	return known && !slices.ContainsFunc(r.Args, func(arg *Reason) bool {
		return arg != nil && arg.Code != "" && arg.Text == "" && !arg.renderable()
	})
}

func (r *Reason) render(format string, text func(*Reason) string) string {
	if r.Code == list {
		format = "%s" + strings.Repeat("; %s", len(r.Args)-1)
	}
	args := make([]any, len(r.Args))
	for i, arg := range r.Args {
		args[i] = text(arg)
	}
	return fmt.Sprintf(format, args...)
}
