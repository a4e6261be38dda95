package store

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"choir.example/model/data"
	"choir.example/node/internal/nodetest"
)

// The description names the column that differs, and how.
func TestSchemaDifference(t *testing.T) {
	long := strings.Repeat("ü", 300)
	for want, change := range map[string]func(s *data.Schema){
		"column age is missing":                                func(s *data.Schema) { s.Columns = s.Columns[1:] },
		"column age is boolean, the job wants numeric":         func(s *data.Schema) { s.Columns[0] = data.Column{Name: "age", Kind: data.Boolean} },
		"column colour lacks green, which the job wants":       func(s *data.Schema) { s.Columns[2].Categories = []string{"red", "pink", "blue", "grey"} },
		"column age goes from 0 to 99, the job wants 0 to 120": func(s *data.Schema) { s.Columns[0].Max = 99 },
		"column income has longTail false, the job wants true": func(s *data.Schema) { s.Columns[1].LongTail = false },
		"the label is member, the job wants y":                 func(s *data.Schema) { s.Label = "member" },
		"its name is toys, the job wants toy":                  func(s *data.Schema) { s.Name = "toys" },
		"a row is a child, the job wants a row":                func(s *data.Schema) { s.Unit = "child" },
		"column colour is id, the job wants category": func(s *data.Schema) {
			// and what has grown is not named
			s.Columns[0].Max, s.Columns[2] = 200, data.Column{Name: "colour", Kind: data.ID, Min: 1, Max: 3}
		},
		"column zip is not among the job's, and is not optional": func(s *data.Schema) {
			s.Columns = append(s.Columns, data.Column{Name: "zip", Kind: data.Boolean, Required: true})
		},
		"its columns are in another order": func(s *data.Schema) {
			s.Columns[0],
				s.Columns[1] = s.Columns[1], s.Columns[0]
		},
		fmt.Sprintf("the label is %s…, the job wants y",
			long[:36]): func(s *data.Schema) { s.Label = long },
	} {
		own := nodetest.Schema(t)
		change(own)
		got := SchemaDifference(own, nodetest.Schema(t), "job")
		if got != want || !utf8.ValidString(got) || len(got) > 160 {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
