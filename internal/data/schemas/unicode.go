package schemas

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"
)

// Composed returns text in Unicode normalisation form C (NFC), in which a letter and its accent are
// one character.
func Composed(text string) string {
	if plainText(text) {
		return text
	}
	return norm.NFC.String(text)
}

// plainText reports whether text is ASCII, and therefore needs no Unicode normalisation.
func plainText(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// sameWord reports whether a name or category in a schema equals a string from a file. The file's
// string must be in Unicode normalisation form C. If the file's string is not valid UTF-8, sameWord
// also tries decoding it as Windows-1252.
func sameWord(schema, file string) bool {
	if plainText(file) {
		return schema == file
	}
	if schema == file || Composed(schema) == file {
		return true
	}
	if utf8.ValidString(file) {
		return false
	}
	decoded, err := charmap.Windows1252.NewDecoder().String(file)
	return err == nil && Composed(schema) == decoded
}

// Quoted quotes a value from a file for use in a message. It truncates the value, because a file
// that was passed by mistake may contain secrets.
func Quoted(text string) string {
	const limit = 40 // bytes
	if len(text) <= limit {
		return strconv.Quote(text)
	}
	return strconv.Quote(strings.ToValidUTF8(text[:limit], "") + "…")
}
