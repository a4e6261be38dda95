package rowsfile

import (
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// declareNoCustomers applies --no-customers to a drafted schema.
func (from SchemaSource) declareNoCustomers(d *infer.Draft) error {
	s := d.Schema
	if name := schemas.CustomerColumn(s); from.NoCustomers && name != "" {
		return usererr.Usage("--no-customers is not allowed, because "+name+" is an owner, "+
			"session or group column", "if it identifies neither customers nor orders, add --owner none or --group none")
	}
	s.NoCustomers = from.NoCustomers
	d.Questions = slices.DeleteFunc(d.Questions,
		func(q infer.Question) bool { return from.NoCustomers && q.Flag == "owner" })
	return nil
}

// suggestNoCustomers prints a note if the rows may be totals: numbers over time, without customers.
func suggestNoCustomers(t *cli.Terminal, s *schemas.Schema) {
	isTime := func(c schemas.Column) bool { return c.Kind == schemas.Time }
	if !s.NoCustomers && s.LabelColumn().Kind == schemas.Numeric &&
		slices.ContainsFunc(s.Columns, isTime) && schemas.CustomerColumn(s) == "" {
		fmt.Fprintln(t.Err, "note: if the rows are totals that describe no customers, declare that with "+
			"choir data schema --no-customers; otherwise every erasure on the node is partial")
	}
}
