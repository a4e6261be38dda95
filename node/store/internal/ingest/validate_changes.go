package ingest

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
)

// changedValues collects the numeric values that a file adds or replaces.
// The values are validated afterwards. Each is identified by its row number, counting from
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
func (p *planner) mostlyNew() bool { return 2*p.fresh > p.in.count }

// validateChanges returns warnings about the values that a file adds or replaces.
func (p *planner) validateChanges() []validate.Warning {
	if p.mostlyNew() {
		return nil
	}
	all := p.changed.validate(p.src.CSV.Review, p.src.CSV.AsIs)
	for i := range all {
		if all[i].Line > 0 { // it holds the row's number
			all[i].Line = p.in.lineOf(all[i].Line - 1)
		}
	}
	return all
}
