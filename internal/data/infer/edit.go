package infer

import (
	"io"
	"slices"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// Exclude stops a column from being an input, and records why. The column moves to the ignore list,
// unless it is part of the key. If it is ignored already, only its reason changes.
func Exclude(d *Draft, name, why string) {
	d.withdrawLeakWarning(name)
	s := d.Schema
	k := schemas.ColumnIndex(s, name)
	switch {
	case k < 0:
		d.Ignored[d.ignoredIndex(name)] = Ignored{Name: name, Why: why}
	case s.Columns[k].Key:
		s.Columns[k] = schemas.Column{Name: name, Kind: schemas.Key, Key: true,
			Inherit: s.Columns[k].Inherit, Aliases: s.Columns[k].Aliases}
		d.Notes[name] = why
	default:
		for _, spelling := range append([]string{name}, s.Columns[k].Aliases...) {
			d.ignore(Ignored{Name: spelling, Why: why})
		}
		s.Columns = slices.Delete(s.Columns, k, k+1)
	}
	d.excludeFromHistory(name)
}

// Reveals reports whether an input alone predicts the label so well that the draft asks about it.
func Reveals(d *Draft, column string) bool {
	return slices.ContainsFunc(d.Questions, asksAboutLeak(column))
}

func asksAboutLeak(column string) func(Question) bool {
	return func(q Question) bool { return q.Flag == "keep" && q.Column == column }
}

func (d *Draft) withdrawLeakWarning(name string) {
	delete(d.Notes, name)
	d.Questions = slices.DeleteFunc(d.Questions, asksAboutLeak(name))
}

// Include makes an ignored column an input, as its Ignored.As suggests, and records why. The
// column's other spellings become its aliases.
func Include(d *Draft, name, why string) {
	c := *d.Ignored[d.ignoredIndex(name)].As
	d.Ignored = slices.DeleteFunc(d.Ignored, func(other Ignored) bool {
		alias := other.Name != name && other.As == nil && SameName(other.Name, name)
		if alias {
			c.Aliases = append(c.Aliases, other.Name)
		}
		return alias || other.Name == name
	})
	d.Schema.Ignore = slices.DeleteFunc(d.Schema.Ignore,
		func(other string) bool { return other == name || slices.Contains(c.Aliases, other) })
	d.Schema.Columns, d.Notes[name] = append(d.Schema.Columns, c), why
	d.Schema.Complete()
}

func (d *Draft) ignoredIndex(name string) int {
	return slices.IndexFunc(d.Ignored, func(c Ignored) bool { return c.Name == name })
}

// DetectOptions reads a file, and adds the format options that it detects to those in `how`.
func DetectOptions(
	f readers.Format, r io.ReadSeeker, name string, how readers.CSV,
) (readers.CSV, error) {
	d, err := profileFile(f, r, drafter{name: name, how: how})
	if err != nil {
		return how, err
	}
	return d.how, nil
}
