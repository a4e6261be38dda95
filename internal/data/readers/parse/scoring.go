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

// Scoring is the state that the parser shares with its caller during batch prediction.
//
// In this mode, rows are parsed like the inputs of a prediction request. The parser skips the
// columns that the model does not need, including the label. It derives no history from earlier
// rows, and never extends the schema. The schema's Grow setting only makes categories match
// regardless of case and spaces. Any number of rows may be invalid.
//
// The parser sets Layout and Cells before it delivers a row, whether valid or invalid. It also sets
// Layout for a file without rows.
type Scoring struct {
	// Unknown is a callback for values that the schema does not allow, such as an unlisted
	// category. It receives the column, the reason and the substitute value. If Unknown is nil,
	// such a value makes the row invalid.
	Unknown func(column, why, taken string)
	// Spellings says how the node's table has written its hashed ids.
	Spellings schemas.Spellings

	dialects.Layout
	// Cells holds the raw cells of the current row, or a single line of JSON. It may be longer or
	// shorter than Header. The slice is reused for the next row.
	Cells []string

	// Identifiers lists columns of the node's table to read in addition to the model's inputs. IDs
	// holds their values in the current valid row, as text that needs no format options. An absent
	// or unreadable value is "". The slice is reused for the next row.
	Identifiers []schemas.Column
	IDs         []string
}

// scoringState is the parser's state during batch prediction.
type scoringState struct {
	*Scoring
	unread  []bool // per column, true if the model does not need it
	history int    // index of the column that holds the row owner's history; -1 if none
	// `words` is used to match categories regardless of case. It has one map per column. The keys
	// are the categories and their case-folded forms.
	words       []map[string]*listedWord
	percent     []bool // per column, true if an earlier value had a per cent sign
	keysChecked bool   // true once the keys of a JSON file have been checked
}

// listedWord is a category in the schema's spelling. It remembers its value, because finding that
// takes a search of the column's list.
type listedWord struct {
	text   string
	value  float64
	parsed bool
}

// ForScoring returns the parser and schema to use for batch prediction. The release argument is the
// model's schema.
func (p Parser) ForScoring(file *Scoring, release *schemas.Schema) (Parser, *schemas.Schema) {
	s := *release
	s.Columns = slices.Clone(s.Columns)
	sc := &scoringState{Scoring: file, unread: make([]bool, len(s.Columns)), history: -1,
		words: make([]map[string]*listedWord, len(s.Columns)), percent: make([]bool, len(s.Columns))}
	if schemas.NewHoldings(&s, nil) != nil {
		sc.history = slices.IndexFunc(s.Columns,
			func(c schemas.Column) bool { return schemas.Gathered(&c) && c.Of == s.Label })
	}
	for k := range s.Columns {
		col := &s.Columns[k]
		col.Required = col.Required && col.Feature() && !isAttribute(&s, col)
		needed := col.Feature() || col.Kind == schemas.Time && (readsTime(&s) ||
			sc.history >= 0) || sc.history >= 0 && col.Name == s.Columns[sc.history].By
		needed = needed || schemas.NamesEntity(&s, col.Name) ||
			col.Kind == schemas.Time && s.History != nil
		needed = needed || col.Search || col.Owner && s.Problem() == schemas.Events
		sc.unread[k] = !needed || col.Name == s.Label
		if s.Grow && schemas.Folds(&s, col) {
			sc.words[k] = foldedIndex(&s, col.Categories)
		}
	}
	// Set s.Grow so that the file may have extra columns and may lack optional ones. Despite this
	// setting, batch prediction never extends the schema.
	s.Grow = true
	p.scoring, p.Unlabelled, p.Positive, p.Growth = sc, true, "", nil
	return p, &s
}

// readsTime reports whether any input of the model is derived from the time column.
func readsTime(s *schemas.Schema) bool { return schemas.HasParts(s) || schemas.HasElapsedInput(s) }

// foldedIndex maps each word and its case-folded form to the word. If two words fold to the same
// form, the first one wins.
func foldedIndex(s *schemas.Schema, words []string) map[string]*listedWord {
	all, listed := map[string]*listedWord{}, make([]listedWord, len(words))
	for i, word := range slices.Backward(words) {
		listed[i].text = word
		all[schemas.FoldedIn(s, word)] = &listed[i]
	}
	for i, word := range words {
		all[word] = &listed[i]
	}
	return all
}

// skips reports whether column k is skipped because the model does not need it. sc may be nil.
func (sc *scoringState) skips(k int) bool { return sc != nil && sc.unread[k] }

// acceptsDerived reports whether the file may supply column c directly. An import derives history
// columns from earlier rows, but a file for batch prediction may contain them. sc may be nil.
func (sc *scoringState) acceptsDerived(c *schemas.Column) bool {
	return sc != nil && schemas.Gathered(c)
}

// clear marks the values of a row's skipped columns as missing.
func (sc *scoringState) clear(row schemas.Row, places []int) {
	for k, unread := range sc.unread {
		for at := places[k]; unread && at < places[k+1]; at++ {
			row[at] = math.NaN()
		}
	}
}

// text parses a normalised text field of column k, using the rules for prediction requests.
func (sc *scoringState) text(s *schemas.Schema, k int, text string, into []float64) error {
	var word *listedWord
	if words := sc.words[k]; words != nil && text != "" {
		if word = words[text]; word == nil {
			word = words[schemas.FoldedIn(s, text)]
		}
	}
	if word != nil && word.parsed {
		into[0] = word.value
		return nil
	}
	if word != nil {
		text = cmp.Or(word.text, text)
	}
	c := &s.Columns[k]
	if schemas.Gathered(c) {
		return sc.value(s, k, text, into)
	}
	err := schemas.FromText(c, text, into)
	if err == nil && word != nil && word.text != "" {
		word.value, word.parsed = into[0], true
	}
	// If parsing failed, retry with the lenient rules for prediction inputs, which can replace an
	// unknown value. Invalid UTF-8 remains an error, because it may be a known value in another
	// encoding.
	if err != nil && utf8.ValidString(text) {
		return sc.value(s, k, text, into)
	}
	return err
}

// value parses a string or JSON value of column k, using the rules for prediction requests.
func (sc *scoringState) value(s *schemas.Schema, k int, v any, into []float64) error {
	var unseen schemas.Unseen
	if sc.Unknown != nil {
		unseen = func(column string, _ int, why, taken string) { sc.Unknown(column, why, taken) }
	}
	return schemas.FromInput(s, k, v, into, unseen)
}

// checkPercent guards a column that reads 50% as 50 against a mix of percentages and fractions. In
// batch prediction such a value invalidates only its row, whereas an import would reject the whole
// file. `text` is the field and x is its parsed value. sc may be nil.
func (sc *scoringState) checkPercent(c *schemas.Column, k int, text string, x float64) error {
	if sc == nil || c.Kind != schemas.Numeric || c.Percent || text == "" {
		return nil
	}
	switch marked := schemas.IsPercentage(text); {
	case marked && !sc.percent[k] && c.Max <= schemas.MaxFraction && x >= c.Max:
		return schemas.UnscaledError(c, text)
	case marked:
		sc.percent[k] = true
	case sc.percent[k] && x > 0 && x <= 1:
		return fmt.Errorf("%s has no %% sign, unlike earlier values in the column; write it as a "+
			"percentage with the sign", schemas.Quoted(text))
	}
	return nil
}

// checkSpelling rejects a hashed id that is written differently from the table's. sc may be nil.
func (sc *scoringState) checkSpelling(c *schemas.Column, text string) error {
	if sc == nil {
		return nil
	}
	if err := sc.Spellings.Check(c, text); err != nil {
		return fmt.Errorf("%w, or add --as-is if the training rows have this spelling", err)
	}
	return nil
}

// inputs returns the number of input columns that a file should have, and the indexes of the input
// columns that the file lacks. A file needs either the history features, or the entities and the
// time from which a node computes them.
func (sc *scoringState) inputs(s *schemas.Schema, has []bool) (all int, absent []int) {
	raw := historyToCompute(s, has) != nil
	for k := range s.Columns {
		c, found := &s.Columns[k], has[k]
		switch {
		case sc.unread[k], c.Part != "", k == sc.history,
			raw && (c.FromHistory || isAttribute(s, c)), !raw && schemas.NamesEntity(s, c.Name),
			!raw && c.Kind == schemas.Time && !readsTime(s):
			continue
		case sc.history >= 0 && c.Name == s.Columns[sc.history].By:
			found = found || has[sc.history] && !c.Required
		}
		all++
		if !found {
			absent = append(absent, k)
		}
	}
	return all, absent
}

// checkInputs returns the indexes of the model's input columns that are absent from a file for
// batch prediction. It returns an error if a required input is absent, or if all inputs are. Unless
// the AsIs option is set, it also returns an error if most inputs are absent, if only some history
// features are, or if an unknown column may be an absent input under another name.
func (f *rowReader) checkInputs(has []bool, unknown, header []string) (lacks []int, err error) {
	s, sc := f.schema, f.fields.config.scoring
	all, absent := sc.inputs(s, has)
	var names []string
	for _, k := range absent {
		names = append(names, s.Columns[k].Name)
	}
	required := slices.IndexFunc(absent, func(k int) bool { return s.Columns[k].Required })
	switch majority := 2*len(absent) > all; {
	case len(absent) == all || majority && !f.fields.config.AsIs:
		err = fmt.Errorf("the file lacks %d of the model's %d inputs: %.200s", len(absent), all,
			strings.Join(names, ", "))
		return nil, usererr.WithKind(err, validate.ErrOtherRows)
	case required >= 0:
		err = fmt.Errorf("the file lacks the column %q, which the model requires", names[required])
		return nil, usererr.WithKind(err, validate.ErrMissingColumn)
	case f.fields.config.AsIs:
	case len(absent) > 0 && len(unknown) > 0:
		return nil, usererr.WithKind(errors.New(validate.AliasHint(s, absent, unknown, header)),
			validate.ErrOtherRows)
	case slices.ContainsFunc(absent, func(k int) bool { return s.Columns[k].FromHistory }):
		err = fmt.Errorf("the file has only some of the history features; it lacks %.200s",
			strings.Join(names, ", "))
		return nil, usererr.WithKind(err, validate.ErrOtherRows)
	}
	f.skipped.Absent = names
	for _, k := range schemas.AbsentColumns(s, has) {
		lacks = schemas.AppendWithParts(s, lacks, k)
	}
	return lacks, nil
}

// skipUnread makes the reader ignore the file's columns that the model does not need.
func (f *tableReader) skipUnread() {
	for i, k := range f.columns {
		if k >= 0 && f.fields.config.scoring.skips(k) {
			f.columns[i] = -1
		}
	}
}

// setLayout records the file's header and CSV dialect in the Scoring state during batch prediction.
// Call it after sniff has inferred the number format.
func (f *tableReader) setLayout() {
	sc, t := f.fields.config.scoring, f.table
	if sc == nil {
		return
	}
	t.scoring, sc.Header = sc.Scoring, t.rawHeader
	if t.typed != nil {
		f.setTypedLayout()
		return
	}
	sc.Separator, sc.Declared = byte(t.Separator), t.sepLine
	first, _, _ := bytes.Cut(t.head, []byte("\n"))
	sc.CRLF = bytes.HasSuffix(first, []byte("\r"))
	if form := f.fields.decimals.form; form != "" {
		sc.DecimalComma = dialects.HasDecimalComma(form)
		return
	}
	var numbers numberSample
	t.LookAhead(func(row []string) {
		for _, text := range row {
			numbers.addNumber(strings.TrimSpace(text))
		}
	})
	sc.DecimalComma = t.Separator == ';' && numbers.decimalComma >= numbers.decimalPoint
}

// setTypedLayout chooses the CSV dialect for the output of batch prediction when the input is a
// workbook or a Parquet file. For a workbook, it follows the dialect of the table's earlier
// imports.
func (f *tableReader) setTypedLayout() {
	config, rows := &f.fields.config, f.table.typed
	sc, sheet := config.scoring, rows.Workbook
	sc.Separator, sc.Mark = ',', sheet
	sc.DecimalComma = sheet && (rows.comma || dialects.HasDecimalComma(config.earlier().Numbers))
	if sc.DecimalComma || sheet && config.earlier().Separator == ";" {
		sc.Separator = ';'
	}
	sc.Separator = cmp.Or(byte(config.Separator), sc.Separator)
	for _, c := range rows.Columns {
		if c.Unreadable != "" {
			f.skipped.Warnings = append(f.skipped.Warnings, fmt.Sprintf(
				"column %s is left empty because it contains %s, which cannot be read",
				schemas.Quoted(c.Name), c.Unreadable))
		}
	}
}

// reportCells stores the cells of the current row in Scoring.Cells, where the caller of batch
// prediction can read them.
func (t *Table) reportCells(fields []string) {
	if t.scoring == nil {
		return
	}
	t.scoring.Cells = append(t.scoring.Cells[:0], fields...)
	from, to := ",", "."
	if t.scoring.DecimalComma {
		from, to = to, from
	}
	for i := 0; t.typed != nil && i < len(fields); i++ {
		if t.typed.last.isNumber(i) {
			t.scoring.Cells[i] = strings.Replace(fields[i], from, to, 1)
		}
	}
}

// afterRow is called during batch prediction, after each row and at the end of the file. It stores
// the file's encoding in sc.Encoding. It returns an error if the rows read so far show that earlier
// rows were parsed with the wrong format. sc may be nil.
func (sc *scoringState) afterRow(f *rowReader) error {
	if sc == nil {
		return nil
	}
	if sc.Encoding != dialects.EncodingUTF16 {
		sc.Encoding = f.fields.config.Decoding.legacy
	}
	return f.checkConflict()
}

// keySample is the number of JSON objects that are sampled to find a file's column names. Their
// combined keys are checked like a CSV header.
const keySample = 200

// parseInputs parses a JSON object for batch prediction.
func (f *LineReader) parseInputs(line []byte, row schemas.Row) error {
	sc := f.fields.config.scoring
	err := f.parseObject(line, row)
	if all, absent := sc.inputs(f.schema, f.given); err == nil && len(absent) == all {
		return errors.New("the object has none of the model's inputs")
	}
	return err
}

// readInputs reads a JSON file for batch prediction.
func (f *LineReader) readInputs(
	each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	sc := f.fields.config.scoring
	sc.JSON = true
	return f.readAll(func() (int, schemas.Row, error) {
		line, row, err := f.readRow(f.parseInputs)
		ended := isFatal(err)
		if f.objects > 0 && (ended || f.objects >= keySample && !sc.keysChecked) {
			sc.keysChecked = true
			if _, wrong := f.checkInputs(f.everSeen, f.skipped.Further, nil); wrong != nil {
				return line, nil, fmt.Errorf("%s: %w", f.name, wrong)
			}
		}
		return line, row, err
	}, each)
}

// readTextInputs reads a file of texts for batch prediction. The label and the tab that follows it
// are optional.
func (f *LineReader) readTextInputs(
	column int, each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	sc := f.fields.config.scoring
	sc.Header, sc.Separator = []string{f.schema.Label, f.schema.Columns[column].Name}, '\t'
	return f.readAll(func() (int, schemas.Row, error) {
		line, row, err := f.readRow(func(line []byte, row schemas.Row) error {
			_, text := cutLabel(string(line))
			return f.setText(row, column, text)
		})
		if row != nil {
			label, text := cutLabel(sc.Cells[0])
			sc.Cells = append(sc.Cells[:0], label, text)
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
