package store

import (
	"strings"
	"testing"

	"choir.example/internal/data/records"
	"choir.example/node/internal/nodetest"
)

func TestFileInAnotherZoneThanTheRowsItOverlaps(t *testing.T) {
	e := timedSales(t, false)
	load := func(text, zone string, exports records.Exports) error {
		src := Source{Name: "next.csv", Exports: exports}
		src.CSV.Zone = zone
		_, err := e.Import(t.Context(), strings.NewReader(text), src)
		return err
	}
	e.file(salesOn(" H:30", 20))
	cumulative := salesOn(" H:30", 20, 21)
	for _, exports := range []records.Exports{"", records.Rows, records.Complete} {
		// In Los Angeles, the file starts after the last stored row.
		for _, zone := range []string{"Europe/Berlin", "America/Los_Angeles"} {
			nodetest.WantError(t, load(cumulative, zone, exports), "time zone "+zone,
				"rows of day.csv that were read in UTC")
		}
	}
	// A later file saves its zone, which must not hide that of the first.
	must(t, load(salesOn(" H:30", 25), "Europe/Berlin", ""))
	nodetest.WantError(t, load(cumulative, "", records.Rows), "were read in UTC")
	_, err := e.Delete(e.List()[0].ID)
	must(t, err)
	must(t, load(cumulative, "Europe/Berlin", ""))

	// The same instants in another zone's local time repeat the stored rows.
	e = timedSales(t, false)
	e.file(salesOn(" H:00", 20))
	must(t, load(salesOn(" H:30", 20, 21), "+00:30", ""))
}

func TestLaterZoneDoesNotRelabelVersion6(t *testing.T) {
	e := timedSales(t, false)
	e.file(salesOn(" 10:30", 20))
	e.dropClocks()
	e.wantAdded(5, "Asia/Shanghai", salesOn(" H:30", 25))
	e.wantRefused("", salesOn(" 10:30", 20, 21), "time zone Asia/Shanghai", "were read in UTC")
}

func TestZoneMayChangeIfNoRowRepeats(t *testing.T) {
	for _, exports := range []records.Exports{"", records.Complete} {
		e := timedSales(t, false)
		e.file(strings.ReplaceAll(salesOn(" H:30", 20), " 15:", " 19:"))
		src := Source{Name: "next.csv", Exports: exports}
		src.CSV.Zone = "Asia/Shanghai"
		next := strings.ReplaceAll(salesOn(" H:30", 21), " 11:", " 01:")
		done, err := e.Import(t.Context(), strings.NewReader(next), src)
		if err != nil || done.Added != 5 || done.Removed != 0 {
			t.Errorf("exports %q: %s, %v", exports, done, err)
		}
	}

	// The next day's rows would overwrite those with the same time in their key.
	s := shopTables["series"]
	e := newEventTable(t, s.schema(t))
	e.file(s.export(0, 23, localForm))
	e.wantRefused("+08:00", s.export(24, 47, localForm), "were read in UTC")
}
