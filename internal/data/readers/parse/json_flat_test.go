package parse

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"

	"choir.example/internal/encoding/jsonvalue"
)

// Any input that flatMembers accepts must be read identically by a JSON decoder.
func FuzzFlatMembers(f *testing.F) {
	for line, flat := range map[string]bool{
		`{}`: true, ` { "a" : -1.5e2 ,"":"x, }: [" , "é":null,"t":true,"f":false}` + "\t": true,
		`{"id":9007199254740993,"x":9007199254740993.0,"z":-0,"z":1e-999 }`: true,
		`{"a":1e999}`: false, `{"a":[1]}`: false, `{"a":{}}`: false, `{"a":"\""}`: false, `[]`: false,
		`{"a":1}x`: false, `{"a":}`: false, `{"a":01}`: false, `"{"`: false, ``: false,
	} {
		if _, ok := flatMembers(nil, []byte(line)); ok != flat {
			f.Errorf("%s is flat: %v", line, ok)
		}
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		got, ok := flatMembers(nil, line)
		if !ok || !utf8.Valid(line) {
			return
		}
		var want []jsonMember
		d := json.NewDecoder(bytes.NewReader(line))
		for _, _ = d.Token(); d.More(); {
			var m jsonMember
			var err error
			name, _ := d.Token()
			m.name, _ = name.(string)
			if m.value, err = jsonvalue.Next(d, line); err != nil {
				t.Fatal(err)
			}
			want = append(want, m)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %#v, want %#v", line, got, want)
		}
	})
}
