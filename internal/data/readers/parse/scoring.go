package parse

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Scoring is shared by the parser and a caller that scores a file's rows with a model. The rows are
// read like the inputs of a request: the label and other columns that the model does not need are
// not read, no history is gathered, and the schema does not grow. With Grow, only the case and
// blanks of its categories do not matter. Any number of rows may be bad.
//
// The parser sets Layout and Cells before it passes on a row, whether good or bad. It sets Layout
// also for a file without rows.
type Scoring struct {
	// Unknown is called for each value in the current row that its column does not know, with what
	// was used instead. If it is nil, such a value makes a bad row.
	Unknown func(column, why, taken string)

	dialects.Layout
	// Cells are the current row: maybe more or fewer than Header has, or one line of JSON. The next
	// row reuses the slice.
	Cells []string
}

// asking is the parser's state for a file that is scored.
type asking struct {
	*Scoring
	unread  []bool              // by column: the model does not need it
	history int                 // the column that a node fills in for a row's owner; -1 if none
	words   []map[string]string // by column: its categories, by their own and their folded forms
	percent []bool              // by column: whether an earlier value was in per cent
	judged  bool                // whether the keys of a file of JSON have been judged
}

// ForScoring returns the parser and the schema with which a file is read for a release's model.
func (c Parser) ForScoring(file *Scoring, release *schemas.Schema) (Parser, *schemas.Schema) {
	s := *release
	s.Columns = slices.Clone(s.Columns)
	a := &asking{Scoring: file, unread: make([]bool, len(s.Columns)), history: -1,
		words: make([]map[string]string, len(s.Columns)), percent: make([]bool, len(s.Columns))}
	if schemas.NewHoldings(&s, nil) != nil {
		a.history = slices.IndexFunc(s.Columns,
			func(c schemas.Column) bool { return schemas.Gathered(&c) && c.Of == s.Label })
	}
	for k := range s.Columns {
		col := &s.Columns[k]
		col.Required = col.Required && col.Feature()
		needed := col.Feature() || col.Kind == schemas.Time && (schemas.HasParts(&s) || a.history >= 0) ||
			a.history >= 0 && col.Name == s.Columns[a.history].By
		a.unread[k] = !needed || col.Name == s.Label
		if s.Grow && schemas.Folds(&s, col) {
			a.words[k] = spellings(col.Categories)
		}
	}
	s.Grow = true // for further and absent columns
	c.asking, c.Unlabelled, c.Positive, c.Growth = a, true, "", nil
	return c, &s
}

// spellings maps words, and their folded forms, to the words. The first of two spellings wins.
func spellings(words []string) map[string]string {
	all := map[string]string{}
	for _, word := range slices.Backward(words) {
		all[schemas.Folded(word)] = word
	}
	for _, word := range words {
		all[word] = word
	}
	return all
}

// skips reports whether column k is not read. a may be nil.
func (a *asking) skips(k int) bool { return a != nil && a.unread[k] }

// takes reports whether a file may have a column that an import derives. a may be nil.
func (a *asking) takes(c *schemas.Column) bool { return a != nil && schemas.Gathered(c) }

// clear makes the unread values of a row missing.
func (a *asking) clear(row schemas.Row, places []int) {
	for k, unread := range a.unread {
		for at := places[k]; unread && at < places[k+1]; at++ {
			row[at] = math.NaN()
		}
	}
}

// text reads a field that is spelt as a request would spell it.
func (a *asking) text(s *schemas.Schema, k int, text string, into []float64) error {
	if words := a.words[k]; words != nil && text != "" {
		word, listed := words[text]
		if !listed {
			word = words[schemas.Folded(text)]
		}
		text = cmp.Or(word, text)
	}
	c := &s.Columns[k]
	if schemas.Gathered(c) {
		return a.value(s, k, text, into)
	}
	err := schemas.FromText(c, text, into)
	if err != nil && utf8.ValidString(text) { // in another encoding, it may be a known word
		return a.value(s, k, text, into)
	}
	return err
}

// value reads a text or a JSON value as a request's input.
func (a *asking) value(s *schemas.Schema, k int, v any, into []float64) error {
	var unseen schemas.Unseen
	if a.Unknown != nil {
		unseen = func(column string, _ int, why, taken string) { a.Unknown(column, why, taken) }
	}
	return schemas.FromInput(s, k, v, into, unseen)
}

// mostFraction is the end of the widest range that a draft gives to fractions of 1.
const mostFraction = 2

// checkPercent refuses a value in per cent among fractions, and the reverse. An import doubts the
// whole file for that, but the other rows can have their answers. text was read as x. a may be nil.
func (a *asking) checkPercent(c *schemas.Column, k int, text string, x float64) error {
	if a == nil || c.Kind != schemas.Numeric || text == "" {
		return nil
	}
	switch marked := strings.HasSuffix(strings.TrimSpace(text), "%"); {
	case marked && !a.percent[k] && c.Max <= mostFraction && x >= c.Max:
		return fmt.Errorf("%s is in %%, but the model knows values up to %v; write 10%% as 0.1",
			schemas.Quoted(text), c.Max)
	case marked:
		a.percent[k] = true
	case a.percent[k] && x > 0 && x <= 1:
		return fmt.Errorf("%s has no %%, unlike earlier values; write 0.1 as 10%%", schemas.Quoted(text))
	}
	return nil
}

// inputs returns the columns that a file should have, and those of them that it lacks.
func (a *asking) inputs(s *schemas.Schema, has []bool) (all int, absent []int) {
	for k := range s.Columns {
		c, found := &s.Columns[k], has[k]
		switch {
		case a.unread[k], c.Part != "", k == a.history, c.Kind == schemas.Time && !schemas.HasParts(s):
			continue
		case a.history >= 0 && c.Name == s.Columns[a.history].By:
			found = found || has[a.history] && !c.Required
		}
		all++
		if !found {
			absent = append(absent, k)
		}
	}
	return all, absent
}

// judgeInputs is judgeColumns for questions.
func (f *reading) judgeInputs(has []bool, unknown, header []string) (lacks []int, err error) {
	s, a := f.schema, f.fields.how.asking
	all, absent := a.inputs(s, has)
	var names []string
	for _, k := range absent {
		names = append(names, s.Columns[k].Name)
	}
	required := slices.IndexFunc(absent, func(k int) bool { return s.Columns[k].Required })
	switch most := 2*len(absent) > all; {
	case len(absent) == all || most && !f.fields.how.AsIs:
		err = fmt.Errorf("the file lacks %d of the model's %d inputs: %.200s", len(absent), all,
			strings.Join(names, ", "))
		return nil, usererr.WithKind(err, validate.ErrOtherRows)
	case required >= 0:
		err = fmt.Errorf("the file lacks the column %q, which the model requires", names[required])
		return nil, usererr.WithKind(err, validate.ErrMissingColumn)
	case len(absent) > 0 && len(unknown) > 0:
		f.skipped.Warnings = append(f.skipped.Warnings, validate.AliasHint(s, absent, unknown, header))
	}
	f.skipped.Absent = names
	for _, k := range schemas.AbsentColumns(s, has) {
		lacks = schemas.AppendWithParts(s, lacks, k)
	}
	return lacks, nil
}

// leaveUnread takes the columns that the model does not need out of a table's fields.
func (f *csvFile) leaveUnread() {
	for i, k := range f.columns {
		if k >= 0 && f.fields.how.asking.skips(k) {
			f.columns[i] = -1
		}
	}
}

// describe tells an asker how a table is written, after examine.
func (f *csvFile) describe() {
	a, t := f.fields.how.asking, f.table
	if a == nil {
		return
	}
	t.echo, a.Header = a.Scoring, t.spelt
	if t.typed != nil {
		f.describeTyped()
		return
	}
	a.Separator, a.Declared = byte(t.Separator), t.sepLine
	first, _, _ := bytes.Cut(t.head, []byte("\n"))
	a.CRLF = bytes.HasSuffix(first, []byte("\r"))
	if form := f.fields.signs.form; form != "" {
		a.DecimalComma = dialects.HasDecimalComma(form)
		return
	}
	var numbers firstValues
	t.LookAhead(func(row []string) {
		for _, text := range row {
			numbers.seeNumber(strings.TrimSpace(text))
		}
	})
	a.DecimalComma = t.Separator == ';' && numbers.decimalComma >= numbers.decimalPoint
}

// describeTyped chooses the CSV for a workbook, as the shop writes it, or for Parquet.
func (f *csvFile) describeTyped() {
	how, rows := &f.fields.how, f.table.typed
	a, sheet := how.asking, rows.Workbook
	a.Separator, a.Mark = ',', sheet
	a.DecimalComma = sheet && (rows.comma || dialects.HasDecimalComma(how.earlier().Numbers))
	if a.DecimalComma || sheet && how.earlier().Separator == ";" {
		a.Separator = ';'
	}
	a.Separator = cmp.Or(byte(how.Separator), a.Separator)
	for _, c := range rows.Columns {
		if c.Unreadable != "" {
			f.skipped.Warnings = append(f.skipped.Warnings, fmt.Sprintf(
				"column %s holds %s, and is left empty", schemas.Quoted(c.Name), c.Unreadable))
		}
	}
}

// repeat gives an asker the cells of the present row.
func (t *Table) repeat(fields []string) {
	if t.echo == nil {
		return
	}
	t.echo.Cells = append(t.echo.Cells[:0], fields...)
	from, to := ",", "."
	if t.echo.DecimalComma {
		from, to = to, from
	}
	for i := 0; t.typed != nil && i < len(fields); i++ {
		if t.typed.last.isNumber(i) {
			t.echo.Cells[i] = strings.Replace(fields[i], from, to, 1)
		}
	}
}

// afterRow completes what an asker learns of the row that was just read, or of the file's end. It
// returns an error as soon as earlier rows prove to have been misread. a may be nil.
func (a *asking) afterRow(f *reading) error {
	if a == nil {
		return nil
	}
	if given := f.fields.how.Clues.given; given != "" {
		a.Encoding = given
	}
	return f.contradiction()
}

// keysJudged is the number of objects whose keys stand for a header.
const keysJudged = 200

// question reads a line of JSON for an asker.
func (f *LineFile) question(line []byte, row schemas.Row) error {
	a := f.fields.how.asking
	err := f.object(line, row)
	if all, absent := a.inputs(f.schema, f.given); err == nil && len(absent) == all {
		return errors.New("the object has none of the model's inputs")
	}
	return err
}

// questions reads a file of JSON for an asker.
func (f *LineFile) questions(each func(line int, row schemas.Row) error) (validate.Skipped, error) {
	a := f.fields.how.asking
	a.JSON = true
	return f.rows(func() (int, schemas.Row, error) {
		line, row, err := f.next(f.question)
		ended := row == nil
		if f.objects > 0 && (ended || f.objects >= keysJudged && !a.judged) {
			a.judged, f.skipped.Warnings = true, nil
			if _, wrong := f.judgeInputs(f.had, f.skipped.Further, nil); wrong != nil {
				return line, nil, fmt.Errorf("%s: %w", f.name, wrong)
			}
		}
		return line, row, err
	}, each)
}

// textQuestions reads a file of texts for an asker. A line may lack its label, and the tab.
func (f *LineFile) textQuestions(column int, each func(line int, row schemas.Row) error) (validate.Skipped, error) {
	a := f.fields.how.asking
	a.Header, a.Separator = []string{f.schema.Label, f.schema.Columns[column].Name}, '\t'
	return f.rows(func() (int, schemas.Row, error) {
		line, row, err := f.next(func(line []byte, row schemas.Row) error {
			_, text := cutLabel(string(line))
			return f.setText(row, column, text)
		})
		if row != nil {
			label, text := cutLabel(a.Cells[0])
			a.Cells = append(a.Cells[:0], label, text)
		}
		return line, row, err
	}, each)
}

func cutLabel(line string) (label, text string) {
	if label, text, found := strings.Cut(line, "\t"); found {
		return label, text
	}
	return "", line
}
