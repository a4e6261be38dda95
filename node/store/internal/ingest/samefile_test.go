package ingest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// visitTable returns a table with a growing schema, a time column and the given key columns.
func visitTable(t *testing.T, keys ...string) *fixture {
	t.Helper()
	schema := &schemas.Schema{Name: "visits", Unit: "row", Label: "y", Grow: true,
		Columns: []schemas.Column{
			{Name: "id", Kind: schemas.Numeric, Max: 99}, {Name: "at", Kind: schemas.Time},
			{Name: "hour", Part: schemas.PartHour, Of: "at"}, {Name: "y", Kind: schemas.Boolean}}}
	for _, key := range keys {
		if key == "id" {
			schema.Columns[0] = schemas.Column{Name: "id", Key: true}
		} else {
			schema.Columns[1].Key = true
		}
	}
	schema.Complete()
	s := openFixture(t, t.TempDir())
	must(t, s.SetSchema(schema))
	return s
}

func visit(t *testing.T, s *fixture, how readers.CSV, id int, at string) (Imported, error) {
	return s.Import(t.Context(), strings.NewReader(fmt.Sprintf("id,at,y\n%d,%s,1\n", id, at)),
		Source{Name: "f.csv", Part: engine.Train, CSV: how, Exports: records.Orders})
}

// wantVisit imports one row, and checks the number of rows and the time of the last row.
func wantVisit(t *testing.T, s *fixture, how readers.CSV, id int, at, want string) Imported {
	t.Helper()
	done, err := visit(t, s, how, id, at)
	must(t, err)
	rows, err := s.RowsAs(s.Schema(), engine.Train)
	must(t, err)
	place, _ := s.Schema().Place("at")
	last := schemas.StoredTime(rows[len(rows)-1][place])
	if got := fmt.Sprint(len(rows), last.Format(" Jan 2 15:04")); got != want {
		t.Errorf("after %s the table has %s, want %s", at, got, want)
	}
	return done
}

var (
	dayFirst   = readers.CSV{Dates: schemas.DatesDayFirst}
	monthFirst = readers.CSV{Dates: schemas.DatesMonthFirst}
)

func TestOneOddFileDoesNotBecomeTheMemory(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{nil, {"id"}} {
		s := visitTable(t, keys...)
		wantVisit(t, s, readers.CSV{}, 1, "21/03/2026", "1 Mar 21 00:00")
		for range 2 {
			wantVisit(t, s, readers.CSV{}, 2, "04/14/2026", "2 Apr 14 00:00")
		}
		if _, err := visit(t, s, readers.CSV{}, 3, "05/04/2026"); !errors.Is(err,
			schemas.ErrDates) {
			t.Errorf("a file that can be read both ways: %v", err)
		}
		wantVisit(t, s, dayFirst, 3, "05/04/2026", "3 Apr 5 00:00")
		wantVisit(t, s, readers.CSV{}, 4, "06/04/2026", "4 Apr 6 00:00")

		// The export's date format changes permanently. The node owner confirms this by importing
		// the same file again with the new format.
		wantVisit(t, s, readers.CSV{}, 5, "04/30/2026", "5 Apr 30 00:00")
		if done := wantVisit(t, s, monthFirst, 5, "04/30/2026", "5 Apr 30 00:00"); !done.Already ||
			!strings.Contains(fmt.Sprint(done.Skipped.Notes), "month-first instead of") {
			t.Errorf("the same rows with a flag: %+v", done)
		}
		wantVisit(t, s, readers.CSV{}, 6, "05/01/2026", "6 May 1 00:00")
	}
}

func TestOtherFlagsCorrectAFileOrNameTheFix(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		first, then readers.CSV
		at, want    string
	}{
		{monthFirst, dayFirst, "05/04/2026 10:00", "1 Apr 5 10:00"},
		{readers.CSV{}, readers.CSV{Zone: "Asia/Tokyo"}, "2026-04-05 10:00", "1 Apr 5 01:00"},
	} {
		for _, keys := range [][]string{nil, {"id"}, {"id", "at"}} {
			s := visitTable(t, keys...)
			first, err := visit(t, s, c.first, 1, c.at)
			must(t, err)
			if len(keys) != 1 {
				_, err := visit(t, s, c.then, 1, c.at)
				var hinted *usererr.Hinted
				if !errors.As(err, &hinted) ||
					!strings.Contains(hinted.Hint, "choir data delete "+first.Import.ID) {
					t.Fatalf("%s with keys %v: %v", c.at, keys, err)
				}
				_, err = s.Delete(first.Import.ID)
				must(t, err)
			}
			wantVisit(t, s, c.then, 1, c.at, c.want)
			if again := wantVisit(t, s, c.then, 1, c.at, c.want); !again.Already {
				t.Errorf("%s with keys %v and the same flags: %v", c.at, keys, again)
			}
		}
	}
}

func TestAKnownFileWithHarmlessFlagsOnlyFillsANewColumn(t *testing.T) {
	t.Parallel()
	s := visitTable(t)
	file := func() *strings.Reader { return strings.NewReader("id,at,y,n\n1,2026-04-05,1,7\n") }
	_, err := s.Import(t.Context(), file(), Source{})
	must(t, err)
	gained := *s.Schema()
	gained.Columns = append(gained.Columns[:4:4], schemas.Column{Name: "n", Kind: schemas.Numeric,
		Max: 9})
	must(t, s.SetSchema(&gained))
	if done, err := s.Import(t.Context(), file(), Source{CSV: dayFirst}); err != nil ||
		done.Added != 0 || done.Replaced != 1 {
		t.Errorf("%v, %v", done, err)
	}
}

func TestAnotherTimeAloneIsACorrection(t *testing.T) {
	t.Parallel()
	s := visitTable(t, "id")
	wantVisit(t, s, readers.CSV{}, 1, "2026-03-25 08:00", "1 Mar 25 08:00")
	wantVisit(t, s, readers.CSV{Zone: "Europe/Berlin"}, 1, "2026-03-25T07:00:00Z", "1 Mar 25 07:00")
}

func TestAKnownFileIsNotStoredAgainInARememberedZone(t *testing.T) {
	t.Parallel()
	s := visitTable(t, "id", "at")
	_, err := visit(t, s, readers.CSV{}, 1, "2026-04-05 10:00")
	must(t, err)
	_, err = visit(t, s, readers.CSV{Zone: "Europe/Berlin"}, 2, "2026-04-05 11:00")
	must(t, err)
	_, err = visit(t, s, readers.CSV{}, 1, "2026-04-05 10:00")
	nodetest.WantError(t, err, "with the table's current format options it yields other rows")
}

func TestDatesThatFitOnlyTheOtherWayAreFlagged(t *testing.T) {
	t.Parallel()
	s := visitTable(t)
	wantVisit(t, s, dayFirst, 1, "01/01/2026", "1 Jan 1 00:00")
	wantVisit(t, s, readers.CSV{}, 2, "01/02/2026", "2 Feb 1 00:00") // a monthly export
	wantVisit(t, s, readers.CSV{}, 3, "07/04/2026", "3 Apr 7 00:00")
	if _, err := visit(t, s, readers.CSV{}, 4, "04/08/2026"); !errors.Is(err,
		validate.ErrRejected) {
		t.Errorf("August after 7 April: %v", err)
	}
	wantVisit(t, s, monthFirst, 4, "04/08/2026", "4 Apr 8 00:00")

	s = visitTable(t) // a monthly export on the fifth
	wantVisit(t, s, dayFirst, 1, "05/05/2026", "1 May 5 00:00")
	wantVisit(t, s, readers.CSV{}, 2, "05/06/2026", "2 Jun 5 00:00")
	wantVisit(t, s, readers.CSV{}, 3, "05/07/2026", "3 Jul 5 00:00")

	for _, days := range [][3]string{{"04/05", "05/05", "05/06"}, {"02/01", "03/01", "01/04"}} {
		s = visitTable(t) // a daily export, whose swapped date looks like a monthly one
		for i, day := range days {
			_, err := visit(t, s, []readers.CSV{dayFirst, {}, {}}[i], i, day+"/2026")
			if doubted := errors.Is(err, validate.ErrRejected); doubted != (i == 2) {
				t.Errorf("%s of %v: %v", day, days, err)
			}
		}
	}

	s = visitTable(t) // several files a day
	for i, day := range []string{"04/05", "05/05", "05/05", "05/05"} {
		_, err := visit(t, s, dayFirst, i, day+"/2026")
		must(t, err)
	}
	if _, err := visit(t, s, readers.CSV{}, 9, "05/06/2026"); !errors.Is(err,
		validate.ErrRejected) {
		t.Errorf("June after three files of 5 May: %v", err)
	}
}
