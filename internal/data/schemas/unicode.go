package schemas

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Composed returns the text in Unicode's form C, in which an accent and its letter are one
// character.
func Composed(text string) string {
	if plainText(text) {
		return text
	}
	return norm.NFC.String(text)
}

// plainText reports whether a text is ASCII, which has only one form.
func plainText(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// sameWord reports whether a word of a schema equals one from a file, which is composed. If the
// file's word is not UTF-8, it is also compared as Windows-1252.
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

// fromWindows1252 decodes a text. Package charmap would add all its code pages to a web page.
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

// Quoted shows the beginning of a file's content in a message. It is short because a wrong file may
// contain secrets.
func Quoted(text string) string {
	const limit = 40 // bytes
	if len(text) <= limit {
		return strconv.Quote(text)
	}
	return strconv.Quote(strings.ToValidUTF8(text[:limit], "") + "…")
}
