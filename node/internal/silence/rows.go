package silence

import (
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// Rows identifies the rows that a job, a query or a model reads.
type Rows struct {
	// Name is the table's name, as in MaskRules.tables.
	Name string `json:"name"`
	// NoTable is true for the data of an external trainer.
	NoTable bool `json:"no_table,omitempty"`
	// Columns has sorted lists of column names, by which copies are recognised.
	Columns [][]string `json:"columns,omitempty"`
}

// OfModel returns the rows of a job without a table.
func OfModel(model string) Rows { return Rows{Name: "model " + model, NoTable: true} }

// OfTable returns the rows that a schema reads from a table. `table` may be nil.
func OfTable(reads, table *schemas.Schema) Rows {
	rows := Rows{Name: reads.Name}
	for _, s := range []*schemas.Schema{reads, table} {
		if s == nil {
			continue
		}
		var inputs []string
		for _, c := range s.Columns {
			if c.Name != s.Label {
				inputs = append(inputs, c.Name)
			}
		}
		// Tables from one export may use different columns of it, and ignore the others.
		export := slices.Concat(inputs, s.Ignore, []string{s.Label})
		lists := [][]string{normal(inputs), normal(export)}
		rows = rows.merge(Rows{Name: reads.Name, Columns: lists})
	}
	return rows
}

func normal(names []string) (out []string) {
	for _, name := range names {
		if name != "" {
			out = append(out, strings.ToLower(name))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// merge returns newer, with the columns of both.
func (r Rows) merge(newer Rows) Rows {
	all := slices.Clone(r.Columns)
	for _, list := range newer.Columns {
		if !slices.ContainsFunc(all, func(old []string) bool { return slices.Equal(old, list) }) {
			all = append(all, list)
		}
	}
	newer.Columns = all
	return newer
}

// overlaps reports whether two tables are the same, or may be copies. As for the coordinators'
// fixed sets, they are copies if most columns of the narrower one are also in the other.
func (r Rows) overlaps(other Rows) bool {
	if r.Name == other.Name {
		return true
	}
	for _, a := range r.Columns {
		for _, b := range other.Columns {
			if 2*countCommon(a, b) > min(len(a), len(b)) {
				return true
			}
		}
	}
	return false
}

func countCommon(a, b []string) (n int) {
	for _, name := range a {
		if _, found := slices.BinarySearch(b, name); found {
			n++
		}
	}
	return n
}
