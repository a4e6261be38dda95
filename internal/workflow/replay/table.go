package replay

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// table maps the fields of a Row to the columns of a schema.
type table struct {
	schema  *schemas.Schema // schema of the nodes' tables
	columns []string        // schema columns that appear in files (not derived columns)
	label   int             // index of the label in `columns`

	// the column that lists a customer's earlier items; nil unless the model is a recommender
	history *schemas.Column
	// index of the customer id in `columns`; used only for recommenders
	owner int

	features []string // names of the history features
	entity   []int    // indexes in `columns` that identify the first entity with a history
}

// Row holds one string for each column of a table, in canonical form. A missing value is "".
type Row []string

// value returns field i as a request's input, which is nil if the value is missing.
func (r Row) value(i int) any {
	if r[i] == "" {
		return nil
	}
	return r[i]
}

func newTable(s *schemas.Schema) *table {
	t := &table{schema: s}
	if s.LabelColumn().Kind == schemas.ID {
		t.history = historyColumn(s)
	}
	for _, c := range s.Columns {
		if c.Name == s.Label {
			t.label = len(t.columns)
		}
		if t.history != nil && c.Name == t.history.By {
			t.owner = len(t.columns)
		}
		if c.Of == "" {
			t.columns = append(t.columns, c.Name)
		}
	}
	if s.History != nil {
		for _, c := range schemas.WithHistoryColumns(s).Columns[len(s.Columns):] {
			t.features = append(t.features, c.Name)
		}
		for _, name := range schemas.EntityColumns(s, s.History.By[0]) {
			t.entity = append(t.entity, slices.Index(t.columns, name))
		}
	}
	return t
}

// groupColumn returns the index of the group column in a Row, or -1 if there is none.
func (t *table) groupColumn() int {
	k := schemas.GroupIndex(t.schema)
	if k < 0 {
		return -1
	}
	return slices.Index(t.columns, t.schema.Columns[k].Name)
}

func (t *table) labels(rows []Row) []string {
	labels := make([]string, len(rows))
	for i, r := range rows {
		labels[i] = r[t.label]
	}
	return labels
}
