package timetable

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/timezone"
)

func TestClockChanges(t *testing.T) {
	for _, c := range []struct{ at, from, want string }{
		{"02:30 Europe/Berlin", "2026-03-28", "28 01:30, 29 01:30, 30 00:30"},
		{"02:30 Europe/Berlin", "2026-10-24", "24 00:30, 25 00:30, 26 01:30"},
		{"02:30 America/New_York", "2026-03-07", "07 07:30, 08 07:30, 09 06:30"},
		{"01:30 America/New_York", "2026-10-31", "31 05:30, 01 05:30, 02 06:30"},
		{"3:30 +08:00", "2025-01-01", "01 19:30, 02 19:30, 03 19:30"},
	} {
		table, err := New(c.at, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
		if err != nil {
			t.Fatal(err)
		}
		at, _ := time.Parse(time.DateOnly, c.from)
		var starts []string
		for range 3 {
			at = time.UnixMilli(table.First(at.UnixMilli() + 1)).UTC()
			starts = append(starts, at.Format("02 15:04"))
		}
		if got := strings.Join(starts, ", "); got != c.want {
			t.Errorf("%s from %s: %s, want %s", c.at, c.from, got, c.want)
		}
	}
}

func TestOneStartOnEachDay(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "Australia/Lord_Howe", "Africa/Casablanca",
		"America/Santiago", "Pacific/Auckland", "UTC"} {
		zone, _ := timezone.Load(name)
		day := time.Date(2026, 1, 1, 4, 15, 0, 0, zone)
		table, _ := New("04:15 "+name, day)
		for range horizonDays {
			next := day.AddDate(0, 0, 1)
			want := next.UnixMilli()
			if table.First(day.UnixMilli()+1) != want || table.First(want) != want {
				t.Fatalf("%s: the start after %v is not %v", name, day, next)
			}
			day = next
		}
	}
}
