package safetensors

import (
	"maps"
	"testing"
)

// A leading space makes package json parse the whole header.
func TestDescriptionIsReadAsJSONWouldReadIt(t *testing.T) {
	pieces := []string{"", "a", `\"`, `\\`, `\`, `"`, `\u003c`, "é", "\xff", "\n", `","choir":"`,
		`","format":"pt"},"__metadata__":null,"x":{"y":"`}
	for _, a := range pieces {
		for _, b := range pieces {
			whole := `{"__metadata__":{"choir":"` + a + b + `","format":"pt"}}`
			for n := range len(whole) + 1 {
				got, want := File{Header: []byte(whole[:n])}, File{Header: []byte(" " + whole[:n])}
				_, err := got.readHeader()
				_, wantErr := want.readHeader()
				if (err == nil) != (wantErr == nil) || err == nil && !maps.Equal(got.Metadata, want.Metadata) {
					t.Fatalf("%q: got %q, %v; want %q, %v", got.Header, got.Metadata, err, want.Metadata, wantErr)
				}
			}
		}
	}
	file, _ := Encode(`{"a":1}`, nil)
	if got, _ := cutDescription(file[8:]); got != `{"a":1}` {
		t.Errorf("the description of a canonical file is %q", got)
	}
}
