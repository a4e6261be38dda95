package rowsfile

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
)

// explainer says what a draft has chosen. It adds a comment to the schema for each choice, and
// prints a note unless a flag made that choice.
type explainer struct {
	t     *cli.Terminal
	d     *infer.Draft
	flags DraftFlags
}

// explainChoices explains a draft's label, time column and groups. `guessed` is the label value
// that the draft took for true, or "" if it did not have to guess.
func explainChoices(t *cli.Terminal, d *infer.Draft, flags DraftFlags, guessed string) {
	e := explainer{t, d, flags}
	e.label(guessed)
	e.dates()
	e.groups()
	e.history()
	for _, remark := range d.Remarks {
		e.note("%s", remark)
	}
}

func (e explainer) note(format string, args ...any) {
	fmt.Fprintf(e.t.Err, "note: "+format+"\n", args...)
}

// comment puts text before the column's other comments.
func (e explainer) comment(column, text string) {
	e.d.Notes[column] = strings.TrimSuffix(text+"; "+e.d.Notes[column], "; ")
}

func (e explainer) label(guessed string) {
	s := e.d.Schema
	switch c := s.Columns[schemas.LabelIndex(s)]; {
	case guessed != "":
		e.comment(c.Name, "true for the value "+schemas.Quoted(guessed))
		e.note("the model predicts whether %s is %s; choose the other value with --positive", c.Name,
			schemas.Quoted(guessed))
	case c.OneOf != nil:
		e.comment(c.Name, "true for these values, and false for any other")
		e.suggestDelay("changes")
	case c.Filled:
		e.comment(c.Name, "true if the cell has a value")
		e.suggestDelay("is filled")
	case c.Duration != "":
		e.note("the model predicts %s as %s", c.Name, schemas.Derivation(&c))
	}
}

// suggestDelay suggests a label delay if the schema has none. `event` says what can still happen to
// the label's cell.
func (e explainer) suggestDelay(event string) {
	s, needs := e.d.Schema, ""
	if !slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Time }) {
		needs = " (it needs a date column)"
	}
	if s.LabelDelay == "" {
		e.note("recent rows count as false even if %s %s later; to wait for their outcome, pass a "+
			"delay such as --label-delay 30d%s", s.Label, event, needs)
	}
}

// dates explains the time column if the file has several dates.
func (e explainer) dates() {
	var when string
	var later []string
	for _, c := range e.d.Schema.Columns {
		if c.Since != "" && c.Name != e.d.Schema.Label {
			when = c.Since
		}
	}
	for _, c := range e.d.Ignored {
		if c.As != nil && c.As.Since != "" {
			when, later = c.As.Since, append(later, c.Name)
		}
	}
	if when == "" {
		return
	}
	e.comment(when, "when the prediction is made; other dates are measured from it")
	var parts []string
	if e.flags.Time == "" && e.flags.Since == "" {
		parts = append(parts, "the time column is "+when+" (change it with --time)")
	}
	if later != nil {
		parts = append(parts, fmt.Sprintf("later dates are ignored: %s (if one is known at %s, use it "+
			"with --keep COLUMN)", firstNames(later), when))
	}
	if parts != nil {
		e.note("%s", strings.Join(parts, "; "))
	}
}

func (e explainer) groups() {
	s := e.d.Schema
	k := schemas.GroupIndex(s)
	if k < 0 {
		return
	}
	group := s.Columns[k].Name
	effect, fact := "share their split", "stay together in training or validation"
	if s.Baskets {
		effect, fact = "form a basket", "form a basket"
	}
	e.comment(group, "rows with the same value "+effect)
	var inherited []string
	for _, c := range s.Columns {
		if c.Inherit {
			inherited = append(inherited, c.Name)
		}
	}
	var facts, flags []string
	if e.flags.Group == "" {
		facts, flags = []string{fact}, []string{"--group"}
	}
	if inherited != nil && e.flags.Inherit == nil {
		facts = append(facts, "inherit "+firstNames(inherited)+" from the first one")
		flags = append(flags, "--inherit")
	}
	for i, flag := range flags {
		flags[i] = flag + " COLUMN or " + flag + " none"
	}
	if facts != nil {
		e.note("rows with the same %s %s; change this with %s", group, strings.Join(facts, ", and "),
			strings.Join(flags, ", and "))
	}
}

func (e explainer) history() {
	h := e.d.Schema.History
	if h == nil {
		return
	}
	if e.flags.History == nil {
		e.note("the history of each %s is an input; choose other entities with --history A,B, or pass "+
			"--history none", strings.Join(h.By, " and each "))
	}
	if h.Horizon != "" && e.flags.Horizon == "" {
		e.note("the model forecasts one step (%s) ahead; change this with --horizon STEPS", h.Step)
	}
}

// explainMissingKey warns if a schema with a label delay has no key. A later export could then not
// update the outcome of a stored row.
func explainMissingKey(t *cli.Terminal, d *infer.Draft) {
	if d.Schema.LabelDelay == "" || d.Schema.Keyed() {
		return
	}
	var flags []string
	for _, name := range d.Key {
		flags = append(flags, dialects.FlagText("key", name))
	}
	if flags == nil {
		flags = []string{"--key COLUMN"}
	}
	fmt.Fprintf(t.Err, "warning: without a key, a later export cannot update the outcome of a stored "+
		"row, which a label delay relies on; pass %s, or import only final outcomes and then run "+
		"choir data complete --until DATE\n", strings.Join(flags, " "))
}

// maxShown is the number of column names that a note lists.
const maxShown = 8

// firstNames quotes the first few names, and says how many more there are.
func firstNames(all []string) string {
	names := slices.Clone(all[:min(len(all), maxShown)])
	for i, name := range names {
		names[i] = fmt.Sprintf("%.40q", name)
	}
	if more := len(all) - maxShown; more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	return strings.Join(names, ", ")
}
