package replay

import (
	"slices"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/history"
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
	// These indexes in `columns` identify a row's first entity with a history, its series, its group
	// and its owner. Each may be empty.
	entity, series, group, rowOwner []int
	session, search                 []int // likewise, for an event log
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
		if c.Group {
			t.group = []int{len(t.columns)}
		}
		if c.Owner {
			t.rowOwner = []int{len(t.columns)}
		}
		if c.Session {
			t.session = []int{len(t.columns)}
		}
		if c.Search {
			t.search = []int{len(t.columns)}
		}
		if c.Of == "" {
			t.columns = append(t.columns, c.Name)
		}
	}
	if s.History != nil {
		for _, c := range schemas.WithHistoryColumns(s).Columns[len(s.Columns):] {
			t.features = append(t.features, c.Name)
		}
		t.entity, t.series = t.indexesOf(s.History.By[0]), t.indexesOf(history.SeriesEntity(s))
	}
	return t
}

func (t *table) indexesOf(entity string) (columns []int) {
	for _, name := range schemas.EntityColumns(t.schema, entity) {
		columns = append(columns, slices.Index(t.columns, name))
	}
	return columns
}

// join returns the values of some columns as one id.
func (r Row) join(columns []int) string {
	var id []string
	for _, column := range columns {
		id = append(id, r[column])
	}
	return strings.Join(id, "\x00")
}

// parse reads r into a row of g's schema, which must have started as the table's.
func (t *table) parse(g *growth.Growth, r Row, into schemas.Row) error {
	for i, name := range t.columns {
		if err := g.Set(into, name, r.value(i)); err != nil {
			return err
		}
	}
	return nil
}

// read parses the inputs of queries as rows of a job's schema.
func (t *table) read(job *schemas.Schema, queries []query) ([]schemas.Row, error) {
	return job.ReadInputs(len(queries), func(yield func(string, *schemas.Values) bool) {
		for _, input := range t.inputs(queries) {
			used := schemas.ColumnIndex(job, input.Name) >= 0
			if used && !yield(input.Name, &schemas.Values{Mixed: input.Data}) {
				return
			}
		}
	}, func(string, int, string, string) {}, &schemas.RowBuffer{})
}
