package table

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// The description names the column that differs and explains the difference.
func TestSchemaDifference(t *testing.T) {
	long := strings.Repeat("ü", 300)
	for want, change := range map[string]func(s *schemas.Schema){
		"column age is missing": func(s *schemas.Schema) {
			s.Columns = s.Columns[1:]
		},
		"column age is boolean, but the job expects numeric": func(s *schemas.Schema) {
			s.Columns[0] = schemas.Column{Name: "age", Kind: schemas.Boolean}
		},
		"column colour lacks the value green, which the job expects": func(s *schemas.Schema) {
			s.Columns[2].Categories = []string{"red", "pink", "blue", "grey"}
		},
		"column age ranges from 0 to 99, but the job expects 0 to 120": func(s *schemas.Schema) {
			s.Columns[0].Max = 99
		},
		"column income has longTail false, but the job expects true": func(s *schemas.Schema) {
			s.Columns[1].LongTail = false
		},
		"the label is member, but the job expects y": func(s *schemas.Schema) {
			s.Label = "member"
		},
		"the schema's name is toys, but the job expects toy": func(s *schemas.Schema) { s.Name = "toys" },
		"a row is a child, but the job expects a row": func(s *schemas.Schema) {
			s.Unit = "child"
		},
		"column colour is id, but the job expects category": func(s *schemas.Schema) {
			// The range that has merely grown must not be mentioned.
			s.Columns[0].Max, s.Columns[2] = 200, schemas.Column{Name: "colour", Kind: schemas.ID,
				Min: 1, Max: 3}
		},
		"column zip is not in the job's schema and is not optional": func(s *schemas.Schema) {
			s.Columns = append(s.Columns, schemas.Column{Name: "zip", Kind: schemas.Boolean,
				Required: true})
		},
		"the columns are in a different order": func(s *schemas.Schema) {
			s.Columns[0],
				s.Columns[1] = s.Columns[1], s.Columns[0]
		},
		fmt.Sprintf("the label is %s…, but the job expects y",
			long[:36]): func(s *schemas.Schema) { s.Label = long },
	} {
		own := nodetest.Schema(t)
		change(own)
		got := SchemaDifference(own, nodetest.Schema(t), "job")
		if got != want || !utf8.ValidString(got) || len(got) > 160 {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
