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

// ShowBidi spells out the characters that change the direction of the text after them.
func ShowBidi(page []byte) []byte {
	return bidi.ReplaceAllFunc(page, func(b []byte) []byte {
		return fmt.Appendf(nil, "[%U]", bytes.Runes(b)[0])
	})
}

// OneLine spells out those characters too, and all that could end a line or control a terminal.
func OneLine(text string) string {
	return lineBreaking.ReplaceAllStringFunc(string(ShowBidi([]byte(text))), func(s string) string {
		return fmt.Sprintf("[%U]", []rune(s)[0])
	})
}

var lineBreaking = regexp.MustCompile(`[\p{Cc}\p{Zl}\p{Zp}]`)

// EscapeBidi writes those characters as escapes in JSON, whose value stays the same.
func EscapeBidi(text []byte) []byte {
	return bidi.ReplaceAllFunc(text, func(b []byte) []byte {
		return fmt.Appendf(nil, `\u%04x`, bytes.Runes(b)[0])
	})
}

// WriteJSON writes a value as one line of JSON, with EscapeBidi and without escapes for HTML.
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
