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

// fieldParser parses the text fields of a file into row values, according to the format options.
type fieldParser struct {
	config         Parser
	pointsMayGroup bool // true if a point may be a thousands separator
	noHints        bool // true if the caller discards errors
	missing        []string
	fileForm       string               // the number format of the columns that have none of their own
	numbers        []numberParser       // one parser per column
	ids            []map[string]float64 // per column, maps each id that the schema lists to its number
	// openCounts holds two counts for each open category column: the number of values read, and how
	// many of them are not listed as categories.
	openCounts [][2]int
	errorCells []ErrorCells        // per column
	statuses   map[statusCell]bool // those that checkStatus has accepted
	times      timeParser
	// `growth` collects the new values that the file adds to the schema. It normally comes from
	// Config.Growth. If that is nil and the schema can grow, the parser creates its own Growth, but
	// uses it only to match values case-insensitively.
	growth      *growth.Growth
	lastEmpty   bool // true if the most recently parsed field was empty
	lastGuest   bool // true if it had a marker such as NA instead of a string id
	imageDepth  int  // see noteDepth
	sawPositive bool // true if any row's label equalled Config.Positive
	// `yes` and `no` are the words that the file uses for true and false in a boolean label. `yes`
	// is Config.Positive, and `no` is the first other label value in the file.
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
		numbers: make([]numberParser, len(s.Columns)), ids: make([]map[string]float64, len(s.Columns))}
	if f.growth = config.Growth; f.growth == nil && s.Grow {
		f.growth = growth.New(s)
	}
	f.openCounts = make([][2]int, len(s.Columns))
	f.errorCells = make([]ErrorCells, len(s.Columns))
	f.times.chooseZones(config, s, "")
	f.times.order, f.times.given = config.Dates, config.Dates != ""
	f.statuses = map[statusCell]bool{}
	f.fileForm = form
	f.times.numbers = newTimeNumbers(config.stored)
	for i := range f.numbers {
		f.numbers[i].form = form
	}
	f.applyDialect(form)
	f.missing = dialects.Markers(config.Missing)
	return f
}

// parse parses a field's text as a value of column k, and writes the result to `into`.
func (f *fieldParser) parse(s *schemas.Schema, k int, text string, into []float64) error {
	c := &s.Columns[k]
	if c.Kind == schemas.Time && f.times.numbers.counts && !c.Counter {
		c = new(*c)
		c.Counter = true
	}
	text = strings.TrimSpace(text)
	if f.isMissing(text) || c.Remarks && schemas.IsRemark(text) {
		text = ""
	}
	unknown := schemas.IsUnknown(c, text)
	if schemas.IsMissingError(c, text) {
		f.errorCells[k].Add(text)
		if !c.Owner && !unknown { // normalize must see that the row is a guest's
			text = ""
		}
	}
	if f.config.Texts != nil {
		(*f.config.Texts)[k] = schemas.Composed(text)
	}
	if unknown {
		f.lastEmpty = true
		return schemas.FromText(c, text, into)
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
	if c.Kind == schemas.Numeric && f.decimals.unconfirmed && !f.numbers[k].own {
		f.confirmNumbers(text)
	}
	written := text
	if text, err = f.normalize(s, k, text); err != nil {
		return f.addNumberHint(c, k, written, err)
	}
	// Without FoldIDs, earlier imports may have hashed "77.0". Folding would give the same customer
	// a different hash in new rows.
	if schemas.FoldsIDs(s, c) {
		text = schemas.FoldedID(text)
	} else if (c.Hashed || c.Entity || c.Session) && !f.config.AsIs {
		if err := f.config.scoring.checkSpelling(c, text); err != nil {
			return err
		}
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
		return f.addNumberHint(c, k, written, err)
	}
	return nil
}

// isMissing reports whether the format options list a trimmed text as a missing value.
func (f *fieldParser) isMissing(text string) bool {
	return f.missing != nil &&
		(slices.Contains(f.missing, text) || slices.Contains(f.missing, schemas.SingleSpaced(text)))
}

// parseValue parses a string or a JSON value as column k, and extends the schema with new values if
// that is allowed.
func (f *fieldParser) parseValue(s *schemas.Schema, k int, v any, into []float64) error {
	if sc := f.config.scoring; sc != nil {
		return sc.value(s, k, v, into)
	}
	if !s.Grow {
		return growth.ReadStrict(f.growth, s, k, v, into)
	}
	return f.rejectGrowth(s, k, v, into, growth.ReadValue(f.growth, k, v, into))
}

// rejectGrowth undoes any schema change that parsing v has caused, unless the caller allowed such
// changes by setting Config.Growth. After undoing a change, it parses v again with the original
// schema and returns the resulting error. Otherwise it returns err unchanged.
func (f *fieldParser) rejectGrowth(
	s *schemas.Schema, k int, v any, into []float64, err error,
) error {
	if f.config.Growth != nil || !growth.Pending(f.growth) {
		return err
	}
	growth.Rollback(f.growth)
	return schemas.FromJSON(&s.Columns[k], v, into)
}

// addNumberHint adds a hint to the error for a rejected number. The hint names a command-line flag
// that would make the text valid. Errors that already suggest a flag are returned unchanged.
func (f *fieldParser) addNumberHint(c *schemas.Column, k int, text string, err error) error {
	if f.noHints || c.Kind != schemas.Numeric && (c.Kind != schemas.ID || schemas.Named(c)) ||
		text == "" || errors.Is(err, validate.ErrThousands) ||
		f.config.Numbers == "" && errors.Is(err, validate.ErrDecimalComma) {
		return err
	}
	reads := func(form string) bool {
		number, err := (&numberParser{form: form}).amount(c, text)
		return err == nil && schemas.ParseNumber(number, new(float64)) == nil
	}
	// If the text parses in the current number format, it was rejected because of its range or its
	// unit. Do not suggest another format, which would not help.
	if reads(f.numbers[k].form) {
		return err
	}
	forms := slices.DeleteFunc(slices.Clone(dialects.NumberForms),
		func(form string) bool { return !reads(form) })
	switch {
	case len(forms) > 0:
		return fmt.Errorf("%v; to read it, use --numbers %s", err, strings.Join(forms, " or "))
	case c.Kind == schemas.Numeric && !c.Required && !strings.Contains(text, ",") &&
		!strings.ContainsFunc(text, unicode.IsDigit):
		// The suggested --missing flag must repeat the current missing-value markers, because the
		// flag replaces the markers saved from earlier imports.
		words := strings.TrimPrefix(f.config.Missing+","+text, ",")
		return fmt.Errorf("%w; to read it as a missing value, use --missing=%s", err,
			schemas.Quoted(words))
	}
	return err
}

// normalize rewrites a field from the file's format (numbers, dates, label values) to the canonical
// text that column k expects.
func (f *fieldParser) normalize(s *schemas.Schema, k int, text string) (string, error) {
	switch c := &s.Columns[k]; {
	case schemas.IsDerived(c) && utf8.ValidString(text) && !f.isOwnWord(c, text):
		return f.normalizeDerived(c, k, text)
	case text == "", c.Kind != schemas.Text && c.Kind != schemas.Category && !schemas.Named(c) &&
		!IsDigit(text[0]) && schemas.IsMissingWord(text):
		return "", nil
	case schemas.NamesNobody(c, text) && !(c.Required && f.config.Unlabelled):
		f.lastGuest = true
		return "", nil
	case c.Percent && f.config.scoring != nil && schemas.IsPercentage(text):
		// The rules for requests treat a number that is out of range differently if it has the sign.
		number, err := f.numbers[k].amount(&schemas.Column{}, text)
		return number + schemas.PercentSign, err
	case c.Kind == schemas.Numeric && !IsPlainNumber(text):
		return f.numbers[k].amount(c, text)
	case c.Kind == schemas.Numeric, c.Kind == schemas.ID && !schemas.Named(c):
		if f.pointsMayGroup || f.numbers[k].form != "" || !IsPlainNumber(text) {
			return f.numbers[k].plain(text)
		}
	case c.Kind == schemas.Time:
		return f.times.inZone(f.times.yearFirst(f.times.numbers.date(c, text))), nil
	case c.Kind == schemas.Boolean && f.yes != "" && c.Name == s.Label:
		return f.parseLabel(schemas.Composed(text))
	case c.Kind == schemas.Boolean && f.labels.yes != "" && c.Name == s.Label:
		return f.labels.read(schemas.Composed(text))
	case c.Kind == schemas.Category && dialects.HasDecimalComma(f.numbers[k].form):
		// pandas writes the code 4 as 4,0 if its column has missing values.
		whole, found := strings.CutSuffix(text, ",0")
		if found && schemas.IsInteger(whole) && !slices.Contains(c.Categories, text) {
			return whole + ".0", nil
		}
	case c.Kind != schemas.Category && !utf8.ValidString(text):
		return "", validate.ErrEncoding
	}
	return text, nil
}

// lookUpID converts an id to its position in column k's list of known ids, counting from 1. The
// list can be long, so lookUpID indexes it in a map on first use.
func (f *fieldParser) lookUpID(s *schemas.Schema, k int, text string) (id float64, known bool) {
	c := &s.Columns[k]
	// If the schema can grow, skip this lookup. Package growth then looks up the ids in its own
	// map.
	grows := s.Grow && f.config.scoring == nil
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

// parseLabel translates a boolean label with custom values. It returns "true" for Config.Positive
// and "false" for the one other value. A third value is an error, so that a typo does not become a
// label.
func (f *fieldParser) parseLabel(text string) (string, error) {
	switch spaced := schemas.SingleSpaced(text); {
	case spaced == schemas.SingleSpaced(f.yes):
		f.sawPositive = true
		return "true", nil
	case f.no == "":
		f.no = text
	case spaced != schemas.SingleSpaced(f.no):
		return "", fmt.Errorf("%s is neither %s (true) nor %s (false)",
			schemas.Quoted(text), schemas.Quoted(f.yes), schemas.Quoted(f.no))
	}
	return "false", nil
}

func IsDigit(b byte) bool { return '0' <= b && b <= '9' }

// thousandsWarnings returns a warning for each column whose decimal separator may really be a
// thousands separator. Call it after the last row.
func (f *fieldParser) thousandsWarnings(s *schemas.Schema) (all []string) {
	for i := range f.numbers {
		if warning := f.numbers[i].thousandsWarning(); warning != "" {
			all = append(all, fmt.Sprintf("column %s: %s", s.Columns[i].Name, warning))
		}
	}
	return all
}

// warnings returns warnings about values that may have been misinterpreted. Call it after the last
// row.
func (f *fieldParser) warnings(s *schemas.Schema) (all []string) {
	for i, n := range f.openCounts {
		if values, unlisted := n[0], n[1]; 3*unlisted > values {
			all = append(all, fmt.Sprintf("column %s: %d of %d values are not among the column's "+
				"categories and are treated as missing; add the frequent values to the schema",
				s.Columns[i].Name, unlisted, values))
		}
	}
	return append(all, f.times.warnings(time.Now())...)
}
