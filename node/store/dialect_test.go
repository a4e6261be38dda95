package store

import (
	"bytes"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

func timedSchema(t *testing.T, zone string) *schemas.Schema {
	t.Helper()
	s := &schemas.Schema{Name: "orders", Unit: "order", Label: "back", Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time, Zone: zone}, {Name: "price", Kind: schemas.Numeric,
			Max: 1e6},
		{Name: "back", Kind: schemas.Boolean}, {Name: "hour", Part: schemas.PartHour, Of: "at"},
	}}
	s.Complete()
	return s
}

// importOrder imports one row, and returns the notes.
func importOrder(t *testing.T, s *Store, how readers.CSV, row string) (string, error) {
	t.Helper()
	got, err := s.Import(t.Context(), strings.NewReader("at;price;back\n"+row+"\n"),
		Source{Name: "day.csv", Part: Train, CSV: how, Exports: ExportsOrders})
	return strings.Join(got.Skipped.Notes, "\n"), err
}

// wantOrder imports one row, and checks its stored time, price and hour.
func wantOrder(
	t *testing.T, s *Store, how readers.CSV, row, at string, price, hour float64,
) string {
	t.Helper()
	notes, err := importOrder(t, s, how, row)
	must(t, err)
	rows, err := s.RowsAs(s.Schema(), Train)
	must(t, err)
	last := rows[len(rows)-1]
	if schemas.StoredTime(last[0]).Format("01-02 15:04") != at || last[1] != price ||
		last[3] != hour {
		t.Errorf("%s is stored as %v at %v", row, last, schemas.StoredTime(last[0]))
	}
	return notes
}

func TestTableRemembersItsFilesAfterRestartAndRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir)
	must(t, s.SetSchema(timedSchema(t, "")))
	before, _ := s.Dialect()
	_, err := importOrder(t, s, readers.CSV{Dates: schemas.DatesMonthFirst, Zone: "Asia/Tokyo"},
		"x;1;1")
	if d, _ := s.Dialect(); err == nil || d != before || s.Schema().Zone() != "" {
		t.Errorf("after the error %v it remembers %v and zone %q", err, d, s.Schema().Zone())
	}
	how := readers.CSV{Numbers: dialects.NumbersGroupedByPoint, Zone: "Europe/Berlin",
		Missing: "not known,not applicable,never asked"} // too long to fit in the block directory
	notes := wantOrder(t, s, how, "21.11.2025 20:00;1.249;1", "11-21 19:00", 1249, 20)
	if !strings.Contains(notes, "zone is now Europe/Berlin") ||
		!strings.Contains(notes, "day-first") {
		t.Errorf("the first import says %q", notes)
	}
	lock, unlock := nodetest.LockPair(t)
	saved, restored := backup(t, s, lock), openTestStore(t, t.TempDir())
	_, err = restored.Restore(t.Context(), bytes.NewReader(saved), unlock, 0, nil)
	must(t, err)
	must(t, s.Close())
	for _, s := range []*Store{openTestStore(t, dir), restored} {
		must(t, s.SetSchema(timedSchema(t, "")))
		notes := wantOrder(t, s, readers.CSV{}, "03.12.2025 08:00;2.500;0", "12-03 07:00", 2500, 8)
		if notes != "" {
			t.Errorf("nothing is new, but the import says %q", notes)
		}
	}
}

func TestOnlyAFirstImportOrASchemaChangesTheZone(t *testing.T) {
	t.Parallel()
	s := openTestStore(t, t.TempDir())
	must(t, s.SetSchema(timedSchema(t, "Asia/Tokyo"))) // as if drafted by another shop
	wantOrder(t, s, readers.CSV{Zone: "Europe/Berlin"}, "2025-12-01 20:00;1;1",
		"12-01 19:00", 1, 20)
	must(t, s.SetSchema(timedSchema(t, "Europe/London")))
	wantOrder(t, s, readers.CSV{}, "2025-12-02 20:00;2;1", "12-02 20:00", 2, 20)
	wantOrder(t, s, readers.CSV{Zone: "+08:00"}, "2025-12-03 20:00;3;1", "12-03 12:00", 3, 12)
	wantOrder(t, s, readers.CSV{}, "2025-12-03 20:00;4;1", "12-03 12:00", 4, 12)
	if zone := s.Schema().Zone(); zone != "Europe/London" {
		t.Errorf("the table's zone is %s", zone)
	}
}

// Earlier versions created tables without a time zone, and stored hours as they were written.
func TestImportsLeaveTheZoneOfATableWithRows(t *testing.T) {
	t.Parallel()
	s, tokyo := openTestStore(t, t.TempDir()), readers.CSV{Zone: "Asia/Tokyo"}
	must(t, s.SetSchema(timedSchema(t, "")))
	wantOrder(t, s, readers.CSV{}, "2025-12-01T12:00:00Z;1;1", "12-01 12:00", 1, 12)
	notes := wantOrder(t, s, tokyo, "2025-12-01 20:00;2;1", "12-01 11:00", 2, 20)
	if !strings.Contains(notes, "choir data schema --zone Asia/Tokyo") {
		t.Errorf("the import says %q", notes)
	}
	if notes := wantOrder(t, s, tokyo, "2025-12-01T12:00:00Z;3;1", "12-01 12:00", 3,
		12); notes != "" {
		t.Errorf("the next night says %q", notes)
	}
	if zone := s.Schema().Zone(); zone != "" {
		t.Errorf("the table's zone is %s", zone)
	}
}

func TestColumnFormatsSurviveRestartAndRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openTestStore(t, dir)
	schema := &schemas.Schema{Name: "orders", Unit: "order", Label: "back", Columns: []schemas.Column{
		{Name: "price", Kind: schemas.Numeric, Max: 1e4},
		{Name: "weight", Kind: schemas.Numeric, Max: 1e4}, {Name: "back", Kind: schemas.Boolean}}}
	must(t, s.SetSchema(schema))
	add := func(s *Store, row string) {
		_, err := s.Import(t.Context(), strings.NewReader("price;weight;back\n"+row+"\n"),
			Source{Name: "day.csv", Part: Train, Exports: ExportsOrders})
		must(t, err)
	}
	add(s, "69,52;0.828;1")
	lock, unlock := nodetest.LockPair(t)
	saved, restored := backup(t, s, lock), openTestStore(t, t.TempDir())
	_, err := restored.Restore(t.Context(), bytes.NewReader(saved), unlock, 0, nil)
	must(t, err)
	must(t, s.Close())
	for _, s := range []*Store{openTestStore(t, dir), restored} {
		add(s, "12,79;1.828;0")
		rows, err := s.RowsAs(s.Schema(), Train)
		must(t, err)
		if last := rows[len(rows)-1]; last[0] != 12.79 || last[1] != 1.828 {
			t.Errorf("stored %v", last)
		}
	}
}
