package store

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/sorter"
)

// news shows package doubt what a file changes in a table with a key. Its lines are the numbers of
// arriving rows, from 1. A nil news sees nothing.
type news []newsColumn

type newsColumn struct {
	validate.Changes
	name  string
	at    int  // its place in a row
	pixel bool // of an image
}

func newNews(schema *schemas.Schema, sh *shape) (all news) {
	places := numberColumns(schema, sh)
	for _, name := range slices.Sorted(maps.Keys(places)) {
		all = append(all, newsColumn{name: name, at: places[name],
			pixel: schema.Image != nil && name != schema.Label})
	}
	return all
}

func (all news) add(n int, row schemas.Row) {
	for i := range all {
		all[i].Add(n+1, row[all[i].at])
	}
}

func (all news) replace(n int, before, after schemas.Row) {
	for i := range all {
		all[i].Replace(n+1, before[all[i].at], after[all[i].at])
	}
}

// judge returns the doubts about the news. As in a whole file, pixels count only if most are odd.
func (all news) judge(review *validate.Review, asIs bool) (found []validate.Warning) {
	judgePixels := len(review.Held) > 0 || all.mostPixelsAreOdd(review.Past)
	for i := range all {
		if all[i].pixel && !judgePixels {
			continue
		}
		if d := review.CheckChanges(all[i].name, &all[i].Changes, asIs); d != nil {
			found = append(found, *d)
		}
	}
	return found
}

func (all news) mostPixelsAreOdd(past map[string]*validate.History) bool {
	trial, pixels, odd := validate.Review{Past: past}, 0, 0
	for i := range all {
		if all[i].pixel {
			pixels++
			if trial.CheckChanges(all[i].name, &all[i].Changes, false) != nil {
				odd++
			}
		}
	}
	return 2*odd > pixels
}

// mostlyNew reports whether the whole file stands for its news, which then need no second look.
func (u *upsert) mostlyNew() bool { return 2*u.left() > u.byKey.Len() }

// judgeNews decides on the doubts that need the file merged, and adds to its warnings.
func (f *importWriter) judgeNews(done *Imported) (err error) {
	review, asIs := f.src.CSV.Review, f.src.CSV.AsIs
	if review == nil {
		return nil
	}
	var all []validate.Warning
	if u := f.keyed; u != nil {
		all = u.doubtKey()
		if !u.mostlyNew() {
			all = append(all, u.news.judge(review, asIs)...)
		}
		if err := u.findLines(all); err != nil {
			return err
		}
	}
	all = append(all, review.Held...)
	for i, d := range all {
		if place := f.src.CSV.Place; place != nil && *place != nil && d.Line > 0 {
			all[i].Part, all[i].Line = (*place)(d.Line)
		}
	}
	own := validate.Review{Strict: review.Strict}
	warnings, err := own.Decide(f.src.Name, all, asIs)
	review.Warned = append(review.Warned, own.Warned...)
	done.Skipped.Warnings = append(done.Skipped.Warnings, warnings...)
	return err
}

// findLines turns the numbers of rows in doubts about news into lines of the file.
func (u *upsert) findLines(all []validate.Warning) error {
	if len(all) == 0 {
		return nil
	}
	numbered := slices.Clone(all)
	return u.byKey.Each(func(r *sorter.Record) error {
		_, n := splitKey(r[0], r[1])
		for i := range numbered {
			if numbered[i].Line == n+1 {
				all[i].Line = int(r[3])
			}
		}
		return nil
	})
}
