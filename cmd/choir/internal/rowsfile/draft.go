package rowsfile

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"unicode"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/names"
)

// Drafted is a schema that was inferred from a data file, with its YAML text and the format options
// for reading the file.
type Drafted struct {
	*infer.Draft
	Text []byte           // the schema file, with comments
	Read dialects.Options // format options, as under "read" in job and experiment files
}

// Draft infers a schema from the data file from.File. It prints any warnings, and explains its
// choices.
func Draft(t *cli.Terminal, from SchemaSource) (*Drafted, error) {
	path, flags := from.File, from.Flags
	found, how, err := flags.ReadOptions(from.Format)
	if err != nil {
		return nil, err
	}
	file, err := OpenTable(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	d, err := infer.FromOneFile(found, infer.File{Name: filepath.Base(path), Reader: file, How: how},
		from.inferOptions())
	if err != nil {
		return nil, WithHint(err)
	}
	if err := from.declareNoCustomers(d); err != nil {
		return nil, err
	}
	var messages bytes.Buffer
	later := &cli.Terminal{Err: &messages}
	printWarnings(later, d)
	noteLanguages(d, found, file, d.How)
	from.finish(later, d, guessedPositive(how, d.How))
	read := flags.withDetected(from.Format, d.How)
	var openRows *leakage.Report
	if from.Review != nil {
		openRows, err = from.Review(from, later, d, []shopsfile.Shop{{File: path, Read: read}})
		if err != nil {
			return nil, err
		}
	}
	if _, err := from.showColumns(t, d, d.How.Positive, openRows); err != nil {
		return nil, err
	}
	if err := from.refuseUnanswered(d); err != nil {
		return nil, err
	}
	fmt.Fprint(t.Err, &messages)
	if needed := readFlags(d.How); needed != readFlags(how) && needed != "" {
		fmt.Fprintf(t.Err, "note: import the file with%s\n", needed)
	}
	text, err := draftText(d, filepath.Base(path))
	return &Drafted{d, text, read}, err
}

// finish gives a draft the settings of a new table and its comments, and prints its notes. See
// commentChoices for `guessed`.
func (from SchemaSource) finish(t *cli.Terminal, d *infer.Draft, guessed string) {
	d.Schema.LogPredictions = schemas.CanLogPredictions(d.Schema)
	commentChoices(d, guessed)
	from.printGaps(t, d)
	markShareable(t, d.Schema)
}

// guessedPositive returns the label value that a draft took for true without being told, or "".
func guessedPositive(given, detected readers.CSV) string {
	if given.Positive != "" {
		return ""
	}
	return detected.Positive
}

func printWarnings(t *cli.Terminal, d *infer.Draft) {
	PrintSkipped(t, d.Skipped)
	for _, warning := range d.Warnings {
		fmt.Fprintf(t.Err, "warning: %s\n", warning)
	}
}

// withDetected returns the format options that the flags select, together with those that schema
// inference detected in the file, such as its number and date formats.
func (f *Flags) withDetected(format string, how readers.CSV) dialects.Options {
	read := f.options(format)
	read.Numbers, read.Dates, read.Encoding = how.Numbers, how.Dates, how.Encoding
	read.Missing, read.Positive, read.SkipBad = how.Missing, how.Positive, how.SkipBad
	if how.DecimalComma {
		read.Numbers = dialects.NumbersComma
	}
	return read
}

// readFlags returns the command-line flags that select the given format options, with a space
// before each flag. It covers only the options that schema inference can detect.
func readFlags(how readers.CSV) (text string) {
	for _, f := range [][2]string{
		{"encoding", how.Encoding}, {"numbers", how.Numbers}, {"dates", how.Dates},
		{"missing", how.Missing}, {"positive", how.Positive}, {"sheet", how.Sheet},
	} {
		if strings.ContainsFunc(f[1], func(r rune) bool {
			return !unicode.In(r, unicode.L, unicode.N) && !strings.ContainsRune(".,-", r)
		}) || strings.HasPrefix(f[1], "-") {
			text += fmt.Sprintf(" --%s=%q", f[0], f[1])
		} else if f[1] != "" {
			text += fmt.Sprintf(" --%s %s", f[0], f[1])
		}
	}
	if how.AsIs {
		text += " --as-is"
	}
	if how.SkipBad > 0 {
		text += fmt.Sprint(" --skip-bad ", how.SkipBad)
	}
	return text
}

// draftText formats a draft as a schema file with one line per column. Comments in the file mark
// what the user must decide.
func draftText(d *infer.Draft, files ...string) ([]byte, error) {
	w := &draftWriter{}
	from := fmt.Sprintf("%.80q", files[0])
	if len(files) > 1 {
		from = fmt.Sprintf("%d files", len(files))
	}
	w.line("", nil, fmt.Sprintf("drafted from %s, %d rows; the comments mark choices that you "+
		"should review",
		from, d.Rows))
	w.line("", nil,
		"every value listed here is sent to all nodes and coordinators; check that none is personal data")
	how, own := d.How, ""
	if how.Missing, own = infer.SplitMarkers(how.Missing); own != "" {
		w.line("", nil, "the file also needs words for --missing that are not shown here")
	}
	if flags := readFlags(how); flags != "" {
		w.line("", nil, "import the file with"+flags)
	}
	w.schema(d)
	return w.text.Bytes(), w.err
}

// SchemaText formats a schema as a schema file with one line per column.
func SchemaText(s *schemas.Schema) ([]byte, error) {
	d, w := &infer.Draft{Schema: s}, &draftWriter{}
	for _, name := range s.Ignore {
		d.Ignored = append(d.Ignored, infer.Ignored{Name: name})
	}
	w.schema(d)
	return w.text.Bytes(), w.err
}

// schema writes a draft's schema with the draft's comments.
func (w *draftWriter) schema(d *infer.Draft) {
	s, shownAs := d.Schema, ""
	if shown := names.Display(s.Name); shown != s.Name {
		shownAs = "the identifier of " + shown
	}
	w.line("name: ", s.Name, shownAs)
	w.line("unit: ", s.Unit, "what one row represents, such as a visit")
	w.line("label: ", s.Label, otherLabels(d.Labels))
	if s.LabelDelay != "" {
		w.line("labelDelay: ", s.LabelDelay, "a label counts once it is reported this long after the "+
			"row's time")
	}
	if s.Problem() == schemas.Totals {
		w.line("history: ", s.History, "totals: each node sums the rows by step and by the first entity, "+
			"and a step without rows counts as 0; see docs/how-to/forecast.md")
	} else if s.History != nil {
		w.line("history: ", s.History, "each node computes inputs from the earlier rows of these "+
			"entities; see docs/how-to/history.md")
	}
	switch s.Problem() {
	case schemas.Events:
		w.line("baskets: ", true, "each row is an event of a visitor, and the label is its item")
	case schemas.Baskets:
		w.line("baskets: ", true, "the rows of one order, or of one customer and time, form a basket")
	}
	if s.Grow {
		w.line("grow: ", true, "accept new categories and wider ranges on import; the new values stay "+
			"on the node, unless their column is shareable")
	}
	if s.NoCustomers {
		w.line("noCustomers: ", true, "no row describes a customer, so erasures skip this table")
	}
	if s.SplitBy != "" {
		w.line("splitBy: ", s.SplitBy, "rows of one such period share their split; every fifth period "+
			"is validation")
	}
	if s.TestSplit {
		w.line("testSplit: ", true, "reserve some rows for choir node compare")
	}
	if s.LogPredictions && s.Problem() == schemas.Totals {
		w.line("logPredictions: ", true, "keep forecasts on the node, to score them against the totals")
	} else if s.LogPredictions {
		w.line("logPredictions: ", true, "keep each row's first prediction and its inputs on the "+
			"node, to score it against the outcome")
	}
	if s.Image != nil {
		w.line("image: ", s.Image, "")
	}
	if s.FoldWidth {
		w.line("foldWidth: ", true, "full-width letters and digits match their category")
	}
	if s.FoldIDs {
		w.line("foldIds: ", true, "the id 77.0 is 77, and extra spaces in an id do not count")
	}
	if len(d.Ignored) > 0 {
		w.line("ignore:", nil, "")
	}
	for _, c := range d.Ignored {
		why := c.Why
		if c.As != nil {
			why += "; to use it as an input, name it in --keep or declare it as " +
				w.flow(withoutDerived(*c.As))
		}
		w.line("  - ", c.Name, why)
	}
	w.line("columns:", nil, "")
	for i := range s.Columns {
		c := s.Columns[i]
		note := d.Notes[c.Name]
		if hashesText(c) {
			note = strings.TrimPrefix(note+"; "+encoderAdvice(d), "; ")
		}
		w.line("  - ", withoutDerived(c), note)
	}
	for i := range d.Parts {
		w.line("", nil, "- "+w.flow(withoutDerived(d.Parts[i]))+" could be added as another input column")
	}
}

func otherLabels(names []string) string {
	if len(names) == 0 {
		return ""
	}
	const maxShown = 5
	var quoted []string
	for _, name := range names[:min(maxShown, len(names))] {
		quoted = append(quoted, strconv.Quote(name))
	}
	if len(names) > maxShown {
		quoted = append(quoted, "…")
	}
	return "guessed; other candidates for --label: " + strings.Join(quoted, ", ")
}

// draftWriter writes lines of YAML with comments.
type draftWriter struct {
	text bytes.Buffer
	err  error
}

// line writes a line with a prefix, a value and a comment. The value and the comment are optional.
func (w *draftWriter) line(before string, value any, comment string) {
	w.text.WriteString(before)
	if value != nil {
		w.text.WriteString(w.flow(value))
	}
	if comment != "" {
		if value != nil {
			w.text.WriteString("  ")
		}
		w.text.WriteString("# " + comment)
	}
	w.text.WriteByte('\n')
}

// flow formats a value as single-line (flow style) YAML.
func (w *draftWriter) flow(value any) string {
	text, err := yamlfile.Inline(value)
	if err != nil && w.err == nil {
		w.err = fmt.Errorf("write schema: %w", err)
	}
	return text
}
