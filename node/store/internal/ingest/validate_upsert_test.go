package ingest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

func TestAKeyThatStartsAgainIsFlagged(t *testing.T) {
	t.Parallel()
	// file returns ten rows. The first moved rows are dated on the given day, and the rest on day
	// 1.
	file := func(day, moved int, y string) *strings.Reader {
		text := "kind,n,y,row,at\n"
		for i := range 10 {
			if i == moved {
				day = 1
			}
			text += fmt.Sprintf("shoes,1,%s,%d,2026-03-%02dT10:%02d:00Z\n", y, i, day, i)
		}
		return strings.NewReader(text)
	}
	for _, grow := range []bool{true, false} {
		s := growingTable(t, schemas.Column{Name: "row", Key: true},
			schemas.Column{Name: "at", Kind: schemas.Time})
		schema := *s.Schema()
		schema.Grow = grow
		must(t, s.SetSchema(&schema))
		for _, sound := range []*strings.Reader{file(1, 0, "no"), file(1, 0, "yes"),
			file(2, 2, "yes")} {
			done, err := s.Import(t.Context(), sound, Source{Name: "a.csv"})
			if err != nil || len(done.Skipped.Warnings) > 0 {
				t.Fatalf("new outcomes, or two corrected times: %+v, %v", done, err)
			}
		}
		before := s.State().Revision
		done, err := s.Import(t.Context(), file(3, 10, "yes"), Source{Name: "b.csv"})
		if said := fmt.Sprint(err,
			done.Skipped.Warnings); errors.Is(err, validate.ErrRejected) != grow ||
			(s.State().Revision == before) != grow ||
			!strings.Contains(said, "b.csv:2: column at: 10 of the 10") {
			t.Errorf("grow %v: %s", grow, said)
		}
		done, err = s.Import(t.Context(), file(4, 10, "yes"),
			Source{Name: "c.csv", CSV: readers.CSV{AsIs: true}})
		if err != nil || done.Replaced != 10 {
			t.Errorf("confirmed: %+v, %v", done, err)
		}
	}
}
