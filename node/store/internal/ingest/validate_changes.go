package ingest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// changedValues collects the numeric values that a file adds or replaces in a table that has a key
// column. The values are validated afterwards. Each is identified by its row number, counting from
// 1, rather than by its line in the file. A nil changedValues collects nothing.
type changedValues []changedColumn

type changedColumn struct {
	validate.Changes
	name  string
	at    int  // offset in a row
	pixel bool // the column is a pixel of an image
}

func newChangedValues(schema *schemas.Schema, sh *engine.Shape) (all changedValues) {
	places := numberColumns(schema, sh)
	for _, name := range slices.Sorted(maps.Keys(places)) {
		if schema.Columns[schemas.ColumnIndex(schema, name)].Since != "" {
			continue // dates have no unit
		}
		all = append(all, changedColumn{name: name, at: places[name],
			pixel: schema.Image != nil && name != schema.Label})
	}
	return all
}

func (all changedValues) add(n int, row schemas.Row) {
	for i := range all {
		all[i].Add(n+1, row[all[i].at])
	}
}

func (all changedValues) replace(n int, before, after schemas.Row) {
	for i := range all {
		all[i].Replace(n+1, before[all[i].at], after[all[i].at])
	}
}

// validate returns warnings about the values that a file adds or replaces. As in the validation of
// a whole file, an image's pixel columns are checked only if most of them have outliers.
func (all changedValues) validate(review *validate.Review, asIs bool) (found []validate.Warning) {
	checkPixels := len(review.Held) > 0 || all.mostPixelsAreOutliers(review.Past)
	for i := range all {
		if all[i].pixel && !checkPixels {
			continue
		}
		if d := review.CheckChanges(all[i].name, &all[i].Changes, asIs); d != nil {
			found = append(found, *d)
		}
	}
	return found
}

func (all changedValues) mostPixelsAreOutliers(past map[string]*validate.History) bool {
	trial, pixels, outliers := validate.Review{Past: past}, 0, 0
	for i := range all {
		if all[i].pixel {
			pixels++
			if trial.CheckChanges(all[i].name, &all[i].Changes, false) != nil {
				outliers++
			}
		}
	}
	return 2*outliers > pixels
}

// mostlyNew reports whether over half of the incoming rows are new to the table. In that case
// validating the file as a whole is enough, and the added and replaced values are not validated
// separately.
func (u *upsert) mostlyNew() bool { return 2*u.newRows() > u.byKey.Len() }

// findLines converts the row numbers in the warnings to line numbers of the file.
func (u *upsert) findLines(all []validate.Warning) error {
	if len(all) == 0 {
		return nil
	}
	numbered := slices.Clone(all)
	return u.byKey.Each(func(r *sorter.Record) error {
		_, n := table.SplitKey(r[0], r[1])
		for i := range numbered {
			if numbered[i].Line == n+1 {
				all[i].Line = int(r[3])
			}
		}
		return nil
	})
}

// timeChanges counts the stored rows whose timestamp changes when a file replaces them. It is used
// to detect a bad key column. If most timestamps change, the key is probably a counter that
// restarts in each export, and the file would overwrite unrelated rows.
type timeChanges struct {
	column string // name of the time column; empty if there is none
	at     int    // the column's offset in a row
	rows   int
	first  int // number of the first incoming row with a changed timestamp

	// swapped is the number of changed timestamps in which only the day and month are exchanged.
	swapped int
	dates   bool           // true if the user has specified the order of day and month
	zone    *time.Location // the time zone that the user has set; may be nil
	// readIn lists the time zones in which the stored timestamps may have been interpreted when
	// they were imported.
	readIn []*time.Location
}

func newTimeChanges(schema *schemas.Schema, sh *engine.Shape) (m timeChanges) {
	for k := range schema.Columns {
		if c := &schema.Columns[k]; c.Kind == schemas.Time {
			m.column, m.at = c.Name, sh.Columns[c.Name][0]
		}
	}
	return m
}

// explainBy stores the file's date order and time zone, as set by the user, and the time zones of
// earlier imports. With these, the `observe` method can ignore a timestamp that changed only
// because the user corrected the date order or the time zone.
func (m *timeChanges) explainBy(how readers.CSV, zones ...string) {
	m.dates, m.readIn = how.Dates != "", []*time.Location{time.UTC}
	if zone, err := timezone.Load(how.Zone); err == nil && how.Zone != "" {
		m.zone = zone
	}
	for _, name := range zones {
		if zone, err := timezone.Load(name); err == nil && name != "" {
			m.readIn = append(m.readIn, zone)
		}
	}
}

// sameClock reports whether a stored and an incoming timestamp may come from the same local date
// and time, interpreted in different time zones. The second result reports whether they would match
// if day and month were exchanged.
func (m *timeChanges) sameClock(before, after time.Time) (same, swapped bool) {
	for _, zone := range m.readIn {
		a, b := before.In(zone), after.In(cmp.Or(m.zone, zone))
		if a.Year() != b.Year() || a.Hour() != b.Hour() || a.Minute() != b.Minute() ||
			a.Second() != b.Second() {
			continue
		}
		same = same || a.YearDay() == b.YearDay()
		swapped = swapped || a.Day() == int(b.Month()) && b.Day() == int(a.Month())
	}
	return same, swapped
}

// observe compares the timestamp of incoming row n with that of the stored row that it replaces,
// and counts any change.
func (m *timeChanges) observe(n int, before, after schemas.Row) {
	if m.column == "" || math.IsNaN(before[m.at]) || math.IsNaN(after[m.at]) ||
		schemas.StoredTime(before[m.at]).Equal(schemas.StoredTime(after[m.at])) {
		return
	}
	same, swapped := m.sameClock(schemas.StoredTime(before[m.at]), schemas.StoredTime(after[m.at]))
	if same && m.zone != nil || swapped && m.dates {
		return
	}
	if swapped {
		m.swapped++
	}
	if m.rows++; m.rows == 1 || n < m.first {
		m.first = n
	}
}

// validateKey returns a warning if the key column does not seem to identify rows. Two conditions
// must hold:
//
//   - The file changes the timestamp of most of the rows that it replaces.
//   - Those rows outnumber the rows that the file leaves unchanged. (Many unchanged rows show that
//     the key column works.)
//
// The warning's Line field holds a row number, which findLines later converts to a line number.
func (u *upsert) validateKey() []validate.Warning {
	m := &u.timeChanges
	if 2*m.rows <= u.counts.replaced || m.rows <= u.counts.unchanged {
		return nil
	}
	if m.swapped == m.rows {
		return []validate.Warning{{Kind: validate.Keys, Level: validate.Likely, Column: m.column,
			Line: m.first + 1,
			Message: fmt.Sprintf("the file swaps day and month in %s",
				format.Count(m.rows, "stored row")),
			Hint: "set the order of day and month with --dates"}}
	}
	key, have := strings.Join(u.index.Columns, ", "), "have"
	if m.rows == 1 {
		have = "has"
	}
	return []validate.Warning{{Kind: validate.Keys, Level: validate.Likely, Column: m.column,
		Line: m.first + 1,
		Message: fmt.Sprintf("%d of the %s that the file replaces %s a different time in the file; the "+
			"key (%s) may be just a row number that does not identify a row",
			m.rows, format.Count(u.counts.replaced, "stored row"), have,
			key),
		Hint: "check the following: (1) if the file or the table has local times without a zone, set " +
			"the zone with --zone; (2) if the keys restart in each file, set key: true on another column " +
			"too, such as " +
			m.column}}
}
