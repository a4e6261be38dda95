package table

import (
	"testing"

	"choir.example/node/store/internal/engine"
)

// A prefix of an id is enough if it is unique and has at least four characters.
func TestDeleteByStartOfID(t *testing.T) {
	a, b := &engine.ImportRecord{Import: engine.Import{ID: "abcdef01"}},
		&engine.ImportRecord{Import: engine.Import{ID: "abcdee02"}}
	s := &engine.State{Imports: []*engine.ImportRecord{a, b}}
	for id, want := range map[string]*engine.ImportRecord{"abcd": nil, "abc": nil, "": nil,
		"abcdef": a, "abcdee02": b, "abcdef011": nil} {
		if got := findImport(s, id); got != want {
			t.Errorf("%q finds %v, want %v", id, got, want)
		}
	}
}
