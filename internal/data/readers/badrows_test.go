package readers_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/validate"
)

// faultLines collects the reports about bad rows.
type faultLines []string

func (l *faultLines) Take(b *validate.BadRow) error {
	for _, f := range b.CellErrors() {
		*l = append(*l, fmt.Sprintf("%d %s: %v", b.Line, f.Column, f.Err))
	}
	return nil
}

// A caller can request a report of all errors before the file is rejected.
func TestAllBadRows(t *testing.T) {
	s := datatest.SchemaOf(t, salesSchema)
	csv := "day,Straße,price,member,bought\n1,Köln,cheap,perhaps,yes\n2,Köln,1,no,no\nsoon,Köln,1,no,\n1,Köln,1\n"
	lines := `{"day":1,"Straße":"Köln","price":"cheap","member":"perhaps","bought":true}` + "\n" + `{"bought":true}` + "\n" + `{"day":"soon"}` + "\n{\n"
	for text, want := range map[string]string{
		csv:   `2 price: "cheap" is not a number; 2 member: "perhaps" is not true or false; 4 day: "soon" is neither; 4 bought: the label is missing; 5 : wrong number of fields`,
		lines: `1 price: "cheap" is not a number; 1 member: "perhaps" is not true or false; 3 day: "soon" is neither; 3 bought: the label is missing; 4 : `,
	} {
		for limit, refused := range []bool{true, true, true, false} {
			var told faultLines
			skipped, err := readers.Format("").Check(strings.NewReader(text), "v", s,
				readers.CSV{SkipBad: limit, Bad: &told})
			if (err != nil) != refused || refused && !errors.As(err, new(*validate.BadRow)) ||
				skipped.Rows != 3 {
				t.Errorf("%d bad rows may be left out, and %d were: %v", limit, skipped.Rows, err)
			}
			for i, part := range strings.Split(want, "; ") {
				if i >= len(told) || !strings.HasPrefix(told[i], part) {
					t.Errorf("told %q, want %q", told, want)
					break
				}
			}
		}
	}
}

// If the label's two values differ from those in the schema, rows with one of them must not be
// skipped, because a whole class would be missing. The same holds for numbers in JSON.
func TestNoClassOfALabelIsLeftOut(t *testing.T) {
	s := datatest.SchemaOf(t, `{"name":"s","unit":"row","label":"y","columns":[{"name":"x","kind":"numeric","max":9},{"name":"y","kind":"boolean"}]}`)
	for text, limit := range map[string]int{
		"x,y\n1,1\n2,2\n3,1\n": 0, "x,y\n1,1\n2,2\n3,1\n4,2\n": 9, "x,y\n1,no\n2,jo\n3,no\n": 9,
		`{"x":1,"y":1}` + "\n" + `{"x":2,"y":2}` + "\n": 9,
	} {
		if _, err := readers.Format("").Check(strings.NewReader(text), "v", s,
			readers.CSV{SkipBad: limit}); !errors.Is(err, validate.ErrLabelWords) {
			t.Errorf("%q with %d bad rows: %v", text, limit, err)
		}
	}
	skipped, err := readers.Format("").Check(strings.NewReader("x,y\n1,yes\n2,yess\n3,no\n"), "v",
		s, readers.CSV{SkipBad: 1})
	if err != nil || skipped.Rows != 1 {
		t.Errorf("a slip of the pen among both classes: %v, %v", skipped, err)
	}
}
