package parse

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// fieldParser reads the fields of a file into rows, according to its Config.
type fieldParser struct {
	config         Parser
	pointsMayGroup bool // whether points may separate thousands
	missing        []string
	numbers        []numberParser       // by column
	ids            []map[string]float64 // by column: numbers of the ids that the schema lists
	floatIDs       []string             // by column: a hashed id that is written as a float
	openCounts     [][2]int             // by column: values of an open category, and unlisted ones
	times          timeParser
	// config.Growth, or a private one for case folding if the schema has Grow
	growth      *growth.Growth
	lastEmpty   bool // whether the last field had no value
	sawPositive bool // whether a label had the word yes
	// the words of a label with its own words: the one for true, and the other one once it occurred
	yes, no  string
	labels   labelWords
	decimals numberStyle
}

func newFieldParser(config Parser, s *schemas.Schema) fieldParser {
	form := config.Numbers
	if form == "" && config.DecimalComma {
		form = dialects.NumbersComma
	}
	f := fieldParser{config: config, yes: schemas.Composed(config.Positive),
		numbers: make([]numberParser, len(s.Columns)), ids: make([]map[string]float64,
			len(s.Columns)), floatIDs: make([]string, len(s.Columns))}
	if f.growth = config.Growth; f.growth == nil && s.Grow {
		f.growth = growth.New(s)
	}
	f.openCounts = make([][2]int, len(s.Columns))
	f.times.chooseZones(config, s, "")
	f.times.order, f.times.given = config.Dates, config.Dates != ""
	for i := range f.numbers {
		f.numbers[i].form = form
	}
	f.applyDialect(form)
	if config.Missing != "" {
		for word := range strings.SplitSeq(config.Missing, ",") {
			f.missing = append(f.missing, strings.TrimSpace(word))
		}
	}
	return f
}

// parse reads a field into a column's values in a row.
func (f *fieldParser) parse(s *schemas.Schema, k int, text string, into []float64) error {
	c := &s.Columns[k]
	text = strings.TrimSpace(text)
	if slices.Contains(f.missing, text) {
		text = ""
	}
	if f.config.Texts != nil {
		(*f.config.Texts)[k] = schemas.Composed(text)
	}
	var err error
	if c.Kind == schemas.Numeric && !f.pointsMayGroup && !f.decimals.disputed &&
		!dialects.HasDecimalComma(f.numbers[k].form) {
		if x, ok := parseShortNumber(text); ok {
			if into[0], err = schemas.InRange(c, x); err != nil {
				return f.parseValue(s, k, x, into)
			}
			return nil
		}
	}
	if c.Kind == schemas.Numeric && f.decimals.unconfirmed {
		f.confirmNumbers(text)
	}
	written := text
	if text, err = f.normalize(s, k, text); err != nil {
		return f.addNumberHint(c, written, err)
	}
	// Stored rows hold the hash of 77.0, so reading it as 77 would cut them off from their owner.
	if c.Hashed && f.floatIDs[k] == "" && schemas.WrittenAsFloat(text) {
		f.floatIDs[k] = strings.Clone(text)
	}
	if id, known := f.lookUpID(s, k, text); known {
		into[0] = id
		return nil
	}
	f.lastEmpty = text == ""
	if sc := f.config.scoring; sc != nil {
		err = sc.text(s, k, text, into)
	} else if s.Grow && text != "" && growth.Lists(f.growth, k) {
		into[0], err = growth.ReadWord(f.growth, k, text)
		err = f.rejectGrowth(s, k, text, into, err)
	} else if err = schemas.FromText(c, text, into); err != nil {
		err = f.parseValue(s, k, text, into)
	}
	if c.Open && text != "" && !schemas.IsMissingWord(text) {
		f.openCounts[k][0]++
		if math.IsNaN(into[0]) {
			f.openCounts[k][1]++
		}
	}
	switch {
	case err != nil && schemas.IsMissingWord(text):
		return fmt.Errorf("%w; %w", err, validate.ErrMissingWord)
	case err != nil && !utf8.ValidString(text):
		return fmt.Errorf("%w; %w", err, validate.ErrEncoding)
	case err != nil:
		return f.addNumberHint(c, written, err)
	}
	return nil
}

// parseValue reads a text or a JSON value, for which the schema grows if it may.
func (f *fieldParser) parseValue(s *schemas.Schema, k int, v any, into []float64) error {
	if sc := f.config.scoring; sc != nil {
		return sc.value(s, k, v, into)
	}
	if !s.Grow {
		return growth.ReadStrict(f.growth, s, k, v, into)
	}
	return f.rejectGrowth(s, k, v, into, growth.ReadValue(f.growth, k, v, into))
}

// rejectGrowth refuses a value after all if the schema has grown for it, but the caller has no
// Growth.
func (f *fieldParser) rejectGrowth(
	s *schemas.Schema, k int, v any, into []float64, err error,
) error {
	if f.config.Growth != nil || !growth.Pending(f.growth) {
		return err
	}
	growth.Rollback(f.growth)
	return schemas.FromJSON(&s.Columns[k], v, into)
}

// addNumberHint adds the setting that would read a refused number, if its error names none.
func (f *fieldParser) addNumberHint(c *schemas.Column, text string, err error) error {
	if c.Kind != schemas.Numeric && (c.Kind != schemas.ID || schemas.Named(c)) ||
		text == "" || errors.Is(err, validate.ErrThousands) ||
		f.config.Numbers == "" && errors.Is(err, validate.ErrDecimalComma) {
		return err
	}
	reads := func(form string) bool {
		number, err := (&numberParser{form: form}).amount(text)
		return err == nil && schemas.ParseNumber(number, new(float64)) == nil
	}
	if reads(f.numbers[0].form) { // it is out of range, or in another unit
		return err
	}
	forms := slices.DeleteFunc(slices.Clone(dialects.NumberForms),
		func(form string) bool { return !reads(form) })
	switch {
	case len(forms) > 0:
		return fmt.Errorf("%v; --numbers %s reads it", err, strings.Join(forms, " or "))
	case c.Kind == schemas.Numeric && !c.Required && !strings.Contains(text, ",") &&
		!strings.ContainsFunc(text, unicode.IsDigit):
		// the flag replaces remembered ones
		words := strings.TrimPrefix(f.config.Missing+","+text, ",")
		return fmt.Errorf("%w; --missing=%s reads it as a missing value", err,
			schemas.Quoted(words))
	}
	return err
}

// normalize returns a field as its column reads it, whatever the file's settings.
func (f *fieldParser) normalize(s *schemas.Schema, k int, text string) (string, error) {
	switch c := &s.Columns[k]; {
	case text == "", c.Kind != schemas.Text && c.Kind != schemas.Category && !schemas.Named(c) &&
		!IsDigit(text[0]) && schemas.IsMissingWord(text):
		return "", nil
	case c.Kind == schemas.Numeric && !IsPlainNumber(text):
		return f.numbers[k].amount(text)
	case c.Kind == schemas.Numeric, c.Kind == schemas.ID && !schemas.Named(c):
		if f.pointsMayGroup || f.numbers[k].form != "" || !IsPlainNumber(text) {
			return f.numbers[k].plain(text)
		}
	case c.Kind == schemas.Time:
		return f.times.inZone(f.times.yearFirst(text)), nil
	case c.Kind == schemas.Boolean && f.yes != "" && c.Name == s.Label:
		return f.parseLabel(schemas.Composed(text))
	case c.Kind == schemas.Boolean && f.labels.yes != "" && c.Name == s.Label:
		return f.labels.read(schemas.Composed(text))
	case c.Kind != schemas.Category && !utf8.ValidString(text):
		return "", validate.ErrEncoding
	}
	return text, nil
}

// lookUpID looks up an id that the schema lists, in a map because there may be many.
func (f *fieldParser) lookUpID(s *schemas.Schema, k int, text string) (id float64, known bool) {
	c := &s.Columns[k]
	grows := s.Grow && f.config.scoring == nil // a Growth has its own map
	if c.Kind != schemas.ID || len(c.Categories) == 0 || grows {
		return 0, false
	}
	if f.ids[k] == nil {
		f.ids[k] = make(map[string]float64, len(c.Categories))
		for i, word := range c.Categories {
			f.ids[k][word] = float64(i + 1)
		}
	}
	id, known = f.ids[k][text]
	return id, known
}

// parseLabel reads a label with its own words: "true" for the given word and "false" for the other
// one. A third word is an error, so that a typing error does not become a label.
func (f *fieldParser) parseLabel(text string) (string, error) {
	switch {
	case text == f.yes:
		f.sawPositive = true
		return "true", nil
	case f.no == "":
		f.no = text
	case text != f.no:
		return "", fmt.Errorf("%s is neither %s, which counts as true, nor %s",
			schemas.Quoted(text), schemas.Quoted(f.yes), schemas.Quoted(f.no))
	}
	return "false", nil
}

func IsDigit(b byte) bool { return '0' <= b && b <= '9' }

// thousandsWarnings returns, after the last row, a warning for each column whose numbers may mean a
// thousand times as much.
func (f *fieldParser) thousandsWarnings(s *schemas.Schema) (all []string) {
	for i := range f.numbers {
		if warning := f.numbers[i].thousandsWarning(); warning != "" {
			all = append(all, fmt.Sprintf("column %s: %s", s.Columns[i].Name, warning))
		}
	}
	return all
}

// warnings returns, after the last row, which values may not mean what they were read as.
func (f *fieldParser) warnings(s *schemas.Schema) (all []string) {
	for i, id := range f.floatIDs {
		if id != "" {
			all = append(all, fmt.Sprintf("column %s: %s is another id than the same number without a "+
				"point; export ids as integers or texts", s.Columns[i].Name, schemas.Quoted(id)))
		}
	}
	for i, n := range f.openCounts {
		if values, unlisted := n[0], n[1]; 3*unlisted > values {
			all = append(all, fmt.Sprintf("column %s: %d of its %d values are not among its categories, "+
				"and count as missing; list the frequent ones", s.Columns[i].Name, unlisted, values))
		}
	}
	return append(all, f.times.warnings(time.Now())...)
}
