package format

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"unicode"
	"unicode/utf8"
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

// isControl reports whether r can control a terminal or reorder the text that it shows.
func isControl(r rune) bool {
	return unicode.IsControl(r) && r != '\n' && r != '\t' ||
		r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// ShowControls is like ShowBidi but also replaces control characters. It keeps tabs, line endings
// and bytes that are not UTF-8.
func ShowControls(text []byte) []byte { return replaceControls(text, "[U+%04X]") }

func replaceControls(text []byte, marker string) []byte {
	var out []byte
	for {
		at := bytes.IndexFunc(text, isControl)
		if at < 0 {
			return append(out, text...)
		}
		r, size := utf8.DecodeRune(text[at:])
		if bytes.HasPrefix(text[at:], []byte("\r\n")) {
			out = append(out, text[:at+size]...)
		} else {
			out = fmt.Appendf(append(out, text[:at]...), marker, r)
		}
		text = text[at+size:]
	}
}

// WriteJSON writes v as one line of JSON. It escapes all control characters, but not HTML
// characters.
func WriteJSON(w io.Writer, v any) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(replaceControls(b.Bytes(), `\u%04x`))
	return err
}
