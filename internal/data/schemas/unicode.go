package schemas

import (
	"strconv"
	"strings"
	"unicode/utf8"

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
	return Composed(schema) == fromWindows1252(file)
}

// fromWindows1252 decodes Windows-1252 text. It avoids package charmap, which would add all of its
// code pages to the WebAssembly build.
func fromWindows1252(text string) string {
	decoded := make([]rune, len(text))
	for i, b := range []byte(text) {
		decoded[i] = rune(b)
		if b >= 0x80 && b < 0xa0 {
			decoded[i] = notLatin1[b-0x80]
		}
	}
	return string(decoded)
}

var notLatin1 = []rune("€\ufffd‚ƒ„…†‡ˆ‰Š‹Œ\ufffdŽ\ufffd\ufffd‘’“”•–—˜™š›œ\ufffdžŸ")

// Quoted quotes a value from a file for use in a message. It truncates the value, because a file
// that was passed by mistake may contain secrets.
func Quoted(text string) string {
	const limit = 40 // bytes
	if len(text) <= limit {
		return strconv.Quote(text)
	}
	return strconv.Quote(strings.ToValidUTF8(text[:limit], "") + "…")
}
