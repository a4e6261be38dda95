package schemas

import (
	"strings"
	"testing"
)

func TestDirection(t *testing.T) {
	for log, want := range map[string]string{
		"a1 a1 b2 b2":       "forwards",
		"b2 b2 a1 a1":       "backwards",
		"a3 a2 b5 b4 c7 c6": "backwards", // sorted by visitor, then newest first
		"d7 c5 c6 b4 a1 a2": "forwards",  // the newest visit first
		"a1 b2 c3 d5 d4 e6": "forwards",  // one late event
		"a2 b5 c1 d4 e3":    "unknown",
		"a1 a1 b1":          "unknown",
	} {
		var d Direction[byte]
		for event := range strings.FieldsSeq(log) {
			d.Add(event[0], float64(event[1]))
		}
		if d.Backwards() != (want == "backwards") || d.Known() != (want != "unknown") {
			t.Errorf("%s: backwards %v, known %v; want %s", log, d.Backwards(), d.Known(), want)
		}
	}
}
