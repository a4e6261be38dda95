package safetensors

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

// cutDescription extracts the model's description from a canonical header, several times as fast as
// package json. `rest` is the header with an empty description. If the header has another form, or
// the description has escapes other than for quotes, it returns "" and the whole header.
func cutDescription(header []byte) (description string, rest []byte) {
	const before, after = `{"` + metadataKey + `":{"` + Key + `":"`, `","format":"pt"}`
	text, ok := bytes.CutPrefix(header, []byte(before))
	if !ok {
		return "", header
	}
	plain, i := make([]byte, 0, len(text)), 0
	for ; i+1 < len(text) && text[i] != '"' && text[i] >= ' '; i++ {
		if text[i] == '\\' {
			if text[i+1] != '"' {
				break
			}
			i++
		}
		plain = append(plain, text[i])
	}
	if !bytes.HasPrefix(text[i:], []byte(after)) || !utf8.Valid(plain) {
		return "", header
	}
	return string(plain), slices.Concat(header[:len(before)], text[i:])
}
