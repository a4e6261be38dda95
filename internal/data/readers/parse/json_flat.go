package parse

import (
	"bytes"
	"encoding/json"
	"strconv"

	"choir.example/internal/encoding/jsonvalue"
)

// jsonMember is a key of an object and its value, as jsonvalue.Next returns it.
type jsonMember struct {
	name  string
	value any
}

// flatMembers is a fast path that appends the members of a JSON object without escapes or nested
// values, which covers most rows. For any other input, ok is false. It is several times as fast as
// a json.Decoder.
func flatMembers(members []jsonMember, line []byte) (_ []jsonMember, ok bool) {
	if bytes.IndexByte(line, '\\') >= 0 || !json.Valid(line) {
		return members, false
	}
	rest := string(bytes.TrimSpace(line))
	if rest[0] != '{' {
		return members, false
	}
	for rest = skipSeparators(rest[1:]); rest[0] != '}'; rest = skipSeparators(rest) {
		var m jsonMember
		m.name, rest = cutString(rest)
		if m.value, rest, ok = cutValue(skipSeparators(rest)); !ok {
			return members, false
		}
		members = append(members, m)
	}
	return members, true
}

// The functions below assume a valid JSON object without escapes. Its closing brace ends every
// loop, so they need no length checks.

func skipSeparators(text string) string {
	for text[0] <= ' ' || text[0] == ',' || text[0] == ':' {
		text = text[1:]
	}
	return text
}

func cutString(text string) (value, rest string) {
	end := 1
	for text[end] != '"' {
		end++
	}
	return text[1:end], text[end+1:]
}

func cutValue(text string) (value any, rest string, ok bool) {
	switch text[0] {
	case '{', '[':
		return nil, "", false
	case '"':
		value, rest = cutString(text)
		return value, rest, true
	case 'n':
		return nil, text[len("null"):], true
	case 't':
		return true, text[len("true"):], true
	case 'f':
		return false, text[len("false"):], true
	}
	end := 0
	for text[end] > ' ' && text[end] != ',' && text[end] != '}' {
		end++
	}
	x, err := strconv.ParseFloat(text[:end], 64)
	if jsonvalue.IsInexactInteger(x) {
		return jsonvalue.Number(text[:end]), text[end:], err == nil
	}
	return x, text[end:], err == nil
}
