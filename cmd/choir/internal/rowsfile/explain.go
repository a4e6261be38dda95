package rowsfile

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// showColumns prints the table of a draft's columns. openRows may be nil.
func (from SchemaSource) showColumns(
	t *cli.Terminal, d *infer.Draft, positive string, openRows *leakage.Report,
) (*columntable.Table, error) {
	table := columntable.New(d, *from.summaries, positive)
	for i, c := range table.Columns {
		reason, strong := openRows.Suspicion(c.Name)
		table.Columns[i].Suspect, table.Columns[i].Revealing = reason, c.Revealing || strong
		if openRows != nil && slices.Contains(openRows.Added, c.Name) {
			table.Columns[i].LaterDate = true
		}
	}
	if from.Show != nil {
		return table, from.Show(table)
	}
	return table, table.Print(t.Err)
}

// commentChoices explains a draft's choices in the comments of its schema. `guessed` is the label
// value that the draft took for true, or "" if it did not have to guess.
func commentChoices(d *infer.Draft, guessed string) {
	s := d.Schema
	comment := func(column, text string) {
		d.Notes[column] = strings.TrimSuffix(text+"; "+d.Notes[column], "; ")
	}
	switch label := s.LabelColumn(); {
	case guessed != "":
		comment(s.Label, "true for the value "+schemas.Quoted(guessed))
	case label.NoneOf != nil:
		comment(s.Label, "true for oneOf, false for noneOf, and pending for any other value")
	case label.OneOf != nil:
		comment(s.Label, "true for these values, and false for any other")
	case label.Filled:
		comment(s.Label, "true if the cell has a value")
	}
	for _, c := range s.Columns {
		if s.Problem() == schemas.Texts && c.KeepsText() {
			comment(c.Name, "the node stores these texts for its trainer")
		}
	}
	if k := schemas.GroupIndex(s); k >= 0 && s.Problem().UsesLog() {
		comment(s.Columns[k].Name, "rows with the same value form a basket")
	} else if k >= 0 {
		comment(s.Columns[k].Name, "rows with the same value share their split")
	}
	if c := schemas.SessionColumn(s); c != nil {
		comment(c.Name, "identifies a visitor, even without a customer id")
	}
	if c := schemas.EventColumn(s); c != nil {
		comment(c.Name, "purchase lists the values that mean a purchase; each node learns the others")
	}
	if c := schemas.SearchColumn(s); c != nil {
		comment(c.Name, "stored as hashed words, which stay on the node")
	}
	if s.Problem() == schemas.Totals {
		comment(s.Label, "the range is that of a step's total, with room for growth")
		for _, name := range schemas.EntityColumns(s, s.History.By[0]) {
			comment(name, "the node stores the ids to name its forecasts, and never sends them")
		}
		for _, name := range s.History.Plans {
			comment(name, "a plan: choir predict --next takes its future values from a file")
		}
	}
	if keys := schemas.NewKeys(s); keys != nil {
		comment(keys.Columns()[0],
			"a later row with the same key updates the stored one")
	}
	for _, owner := range ownerNames(s) {
		comment(owner, "choir data show and choir data erase use this column to find a customer's rows")
	}
}

// printGaps says what a draft lacks, which the table of its columns cannot show.
func (from SchemaSource) printGaps(t *cli.Terminal, d *infer.Draft) {
	s, notes := d.Schema, slices.Clip(d.Remarks)
	if slices.ContainsFunc(s.Columns, hashesText) && from.Encoder == "" {
		notes = append(notes, "texts are read as "+encoderAdvice(d))
	}
	if !records.KindOf(s).HasID() && from.Key == nil && s.Problem() != schemas.Events {
		notes = append(notes, "the schema has no key or order number, so later exports are "+
			"matched with the stored rows by their values; choose one with --key or --group")
	}
	if ownerNames(s) == nil && from.Owner != infer.None && !s.NoCustomers &&
		schemas.SessionColumn(s) == nil {
		notes = append(notes, "the schema has no owner column, so a customer's rows cannot be erased; "+
			"choose one with --owner")
	}
	for _, note := range notes {
		fmt.Fprintf(t.Err, "note: %s\n", note)
	}
	suggestNoCustomers(t, s)
}

// firstNames quotes the first few names, and says how many more there are.
func firstNames(all []string) string {
	const maxShown = 8
	names := slices.Clone(all[:min(len(all), maxShown)])
	for i, name := range names {
		names[i] = fmt.Sprintf("%.40q", name)
	}
	if more := len(all) - maxShown; more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	return strings.Join(names, ", ")
}
