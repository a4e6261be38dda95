package format

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
)

// bidi matches Unicode's Bidi_Control characters.
var bidi = regexp.MustCompile(`[\x{61C}\x{200E}\x{200F}\x{202A}-\x{202E}\x{2066}-\x{2069}]`)

// ShowBidi replaces bidirectional control characters, which can reorder the displayed text, with
// visible markers such as [U+202E].
func ShowBidi(page []byte) []byte {
	return bidi.ReplaceAllFunc(page, func(b []byte) []byte {
		return fmt.Appendf(nil, "[%U]", bytes.Runes(b)[0])
	})
}

// OneLine is like ShowBidi but also replaces line breaks and control characters, so that untrusted
// text stays on one line and cannot control a terminal.
func OneLine(text string) string {
	return lineBreaking.ReplaceAllStringFunc(string(ShowBidi([]byte(text))), func(s string) string {
		return fmt.Sprintf("[%U]", []rune(s)[0])
	})
}

var lineBreaking = regexp.MustCompile(`[\p{Cc}\p{Zl}\p{Zp}]`)

// EscapeBidi replaces the bidirectional control characters in JSON text with \u escapes. The
// decoded value does not change.
func EscapeBidi(text []byte) []byte {
	return bidi.ReplaceAllFunc(text, func(b []byte) []byte {
		return fmt.Appendf(nil, `\u%04x`, bytes.Runes(b)[0])
	})
}

// WriteJSON writes v as one line of JSON. It escapes bidirectional control characters, but not HTML
// characters.
func WriteJSON(w io.Writer, v any) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(EscapeBidi(b.Bytes()))
	return err
}
