// Package reasons identifies choir's own messages by code, so that no behaviour depends on their
// wording. It covers the reasons why a node declines a task and why a job is in its state, as well
// as stored validation warnings and remote errors.
//
//	why := reasons.New(reasons.NoTable, "orders")
//	why.Is(reasons.NoTable) // for program logic
//	why.String()            // for display: "the node has no table orders"
//	why.Sentence()          // stored and transmitted together with the code
//
// Old logs and files hold only sentences, without codes. legacy.go holds those sentences, and
// decodes them. Package reasonpb converts reasons to protobuf.
package reasons

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/usererr"
)

// Code identifies a reason. Codes are stored and transmitted, so a released code must never change.
type Code string

// Error implements the error interface, so that a code can be the target of errors.Is.
func (c Code) Error() string { return string(c) }

// list is the code of a Reason that joins several reasons; see Join.
const list Code = "LIST"

// Reason is a message represented as a code with arguments. It is immutable. A nil *Reason means
// that there is no reason, and all methods accept a nil receiver.
type Reason struct {
	Code Code      `json:",omitempty"` // empty for plain text
	Args []*Reason `json:",omitempty"` // plain texts, or the reasons that caused this one
	// Text is the whole message if the reason has no code. If the reason has a code and was
	// received or loaded, Text is the sentence that was stored with the code. That sentence is
	// shown if this version of choir does not recognise the code.
	Text string `json:",omitempty"`
}

// New returns a reason with a code. Each argument is either a *Reason or a value that is converted
// to plain text with fmt.Sprint.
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

// Plain returns a reason without a code, such as an operating system error or an operator's note.
// It returns nil if text is empty.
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

// Is reports whether the reason has the code. Unlike Has, it ignores nested reasons.
func (r *Reason) Is(code Code) bool {
	return r != nil && (r.Code == code || r.Code == legacy && legacyMatches(r.Text, code))
}

// Has reports whether the reason or one of its causes has the code.
func (r *Reason) Has(code Code) bool {
	return r != nil &&
		(r.Is(code) || slices.ContainsFunc(r.Args, func(arg *Reason) bool { return arg.Has(code) }))
}

// String returns the reason for display, in the current wording.
func (r *Reason) String() string { return r.Advice().String() }

// Sentence returns the text to store or transmit together with the code. It keeps the wording that
// replaying the log must reproduce, so it may differ from the text that String shows to users.
func (r *Reason) Sentence() string {
	switch {
	case r == nil:
		return ""
	case r.Text != "" || !r.renderable():
		return r.Text
	}
	args := make([]any, len(r.Args))
	for i, arg := range r.Args {
		args[i] = arg.Sentence()
	}
	return fmt.Sprintf(r.format(cmp.Or(frozen[r.Code], texts[r.Code])), args...)
}

// Err returns an error whose text is the reason's Sentence, and for which errors.Is matches the
// reason's code.
func (r *Reason) Err() error { return usererr.WithKind(errors.New(r.Sentence()), r.Code) }

// Shorten returns a reason whose sentence has at most `limit` bytes. If it has to truncate the
// sentence, it also drops the reason's arguments, because they would reveal the text that was cut
// off.
func (r *Reason) Shorten(limit int) *Reason {
	text := r.Sentence()
	if len(text) <= limit {
		return r
	}
	return &Reason{Code: r.Code, Text: strings.ToValidUTF8(text[:limit-len("…")], "") + "…"}
}

// renderable reports whether this version of choir recognises the code and can render all
// arguments.
func (r *Reason) renderable() bool {
	format := cmp.Or(frozen[r.Code], texts[r.Code])
	known := r.Code == list && len(r.Args) > 0 ||
		format != "" && strings.Count(format, "%s") == len(r.Args)
	return known && !slices.ContainsFunc(r.Args, func(arg *Reason) bool {
		return arg != nil && arg.Code != "" && arg.Text == "" && !arg.renderable()
	})
}

// format returns the wording of the reason's code, or the format of a list.
func (r *Reason) format(wording string) string {
	if r.Code == list {
		return "%s" + strings.Repeat("; %s", len(r.Args)-1)
	}
	return wording
}
