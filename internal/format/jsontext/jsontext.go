// Package jsontext writes JSON strings for code that builds its answers in a buffer.
package jsontext

import "encoding/json"

// Append appends a JSON string. Plain ASCII costs no allocation.
func Append(b []byte, text string) []byte {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(text) // a string always encodes
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), text...), '"')
}
