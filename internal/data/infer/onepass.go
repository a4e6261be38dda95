package infer

import (
	"cmp"
	"errors"
	"hash/maphash"
	"io"
	"reflect"
	"slices"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// A draft profiles a file, and then checks it with the import's reader. For a large CSV file, one
// pass does both. A draft of the first rows predicts the schema, the import's reader checks all
// rows with that schema, and the profiles see each row on its way.
//
// The prediction decides nothing. The schema comes from the profiles of all rows, and the file is
// checked again unless that schema reads it like the predicted one.

const (
	largeFileBytes = 1 << 20 // a smaller file is cheap to read twice
	// The limits of the first rows from which the schema is predicted.
	minHeadRows = 256
	maxHeadRows = 1024
	headCells   = 1 << 16
)

// importCheck is a schema and the format options with which a file is checked.
type importCheck struct {
	schema *schemas.Schema
	how    readers.CSV
	passed *validate.Skipped // the result, if the check has run and found no invalid row
}

// predict drafts the first rows of large files, and prepares the pass over all rows.
func (c *collection) predict() error {
	head := *c
	head.onlyHead = true
	head.described = nil
	head.files = nil
	typed := false
	for _, e := range c.files {
		if e.piped { // it is the only file
			return nil
		}
		if end, err := e.file.Seek(0, io.SeekEnd); err == nil && end-e.start > c.smallBytes {
			c.large = true
		}
		if err := e.rewind(); err != nil {
			return err
		}
		typed = typed || readers.NewParser(e.how).IsTyped(e.file)
		head.files = append(head.files,
			&nodeFile{drafter: &drafter{name: e.name, how: e.how}, file: e.file, start: e.start})
	}
	if !c.large || typed {
		return nil
	}
	// If the first rows give no schema, all rows either give one or explain why not.
	_, _ = head.draftSchema()
	if c.single { // a joint draft records all rows
		c.plan = head.plan
	}
	for i, e := range c.files {
		e.predicted = head.files[i].predicted
	}
	return nil
}

// headRows returns the number of rows from which the schema is predicted.
func (d *drafter) headRows() int {
	return min(maxHeadRows, max(minHeadRows, headCells/max(len(d.columns), 1)))
}

var errInvalidRow = errors.New("the file has an invalid row")

// checkAlong runs the predicted check on rows that a drafter is reading. It may stop early, and
// leaves the file's offset where the drafter expects it.
func (c *collection) checkAlong(e *nodeFile, rows parse.SharedRows) error {
	offset, err := e.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	// The import's reader takes the header from the start of the file before it asks for a row.
	resumed := false
	resume := func() {
		if !resumed {
			resumed = true
			_, err = e.file.Seek(offset, io.SeekStart)
		}
	}
	how := e.predicted.how
	how.Shared = &parse.SharedRows{Table: rows.Table, Next: func() (int, []string, error) {
		resume()
		if err != nil {
			return 0, nil, err
		}
		return rows.Next()
	}}
	var keys []uint64
	seed := maphash.MakeSeed()
	skipped, refusal := c.readAsImport(e, e.predicted.schema, how, func(_ int, key [16]byte) error {
		keys = append(keys, maphash.Bytes(seed, key[:]))
		return nil
	})
	if refusal == nil && skipped.Rows == 0 && countDistinct(keys) == len(keys) {
		e.predicted.passed = &skipped
	}
	resume()
	return err
}

// predictedResult returns the result of the predicted check if it also holds for schema s, and
// otherwise nil. Warnings may quote what differs between the schemas, so they need a full check if
// they are shown.
func (c *collection) predictedResult(e *nodeFile, s *schemas.Schema) *validate.Skipped {
	p := e.predicted
	if p == nil || p.passed == nil || p.how != e.how || e.skipped.Rows > 0 {
		return nil
	}
	warnings := slices.Concat(p.passed.Warnings, p.passed.SeparatorWarnings, e.skipped.Warnings)
	readerWarns := slices.ContainsFunc(e.columns, func(p *profile) bool { return p.warnings != nil })
	if len(c.files) > 1 && len(warnings) > 0 || readerWarns ||
		!reflect.DeepEqual(withoutGrowth(p.schema), withoutGrowth(e.withoutProven(s))) {
		return nil
	}
	return p.passed
}

// withoutProven returns a schema that ignores the inputs whose profiles prove that an import
// accepts all their cells.
func (d *drafter) withoutProven(s *schemas.Schema) *schemas.Schema {
	rest := *s
	rest.Columns = slices.Clone(s.Columns)
	if s.Problem() != schemas.Records || s.History != nil || s.Gathers() {
		return &rest
	}
	// The numbers of one column help an import to choose the format of the others.
	plainNumbers := !slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		p := d.named(c.Name)
		return c.Kind == schemas.Numeric && c.Duration == "" && c.Part == "" &&
			(p == nil || p.plainNumbers < p.values-p.nullWords)
	})
	rest.Ignore = slices.Clone(s.Ignore)
	rest.Columns = slices.DeleteFunc(rest.Columns, func(c schemas.Column) bool {
		proven := c.Name != s.Label && (c.Kind != schemas.Numeric || plainNumbers) && d.proves(c)
		if proven {
			rest.Ignore = append(rest.Ignore, c.Name)
		}
		return proven
	})
	return &rest
}

// named returns the column with exactly this name, or nil.
func (d *drafter) named(name string) *profile {
	if at := slices.IndexFunc(d.columns, func(p *profile) bool { return p.name == name }); at >= 0 {
		return d.columns[at]
	}
	return nil
}

// proves reports whether a column is an ordinary input, and its profile has met nothing that an
// import would reject or warn of.
func (d *drafter) proves(c schemas.Column) bool {
	p := d.named(c.Name)
	ordinary := schemas.Column{Name: c.Name, Kind: c.Kind, Min: c.Min, Max: c.Max,
		Categories: c.Categories, LongTail: c.LongTail, Open: c.Open, Hashed: c.Hashed}
	if p == nil || !reflect.DeepEqual(c, ordinary) || p.long || p.hasRemarks ||
		p.undecoded.text != "" || d.outlierWords(p.name) != nil ||
		len(new(validate.Review).CheckColumn(p.name, &p.checks, false)) > 0 {
		return false
	}
	switch c.Kind {
	case schemas.Numeric, schemas.Boolean:
		return p.fits(c.Kind)
	case schemas.Category:
		for word := range p.words {
			if schemas.IsPlaceholder(word) {
				return false
			}
		}
		return p.words != nil && len(p.words)+len(c.Categories) <= schemas.MaxCategories
	}
	return c.Kind == schemas.ID && c.Hashed
}

// withoutGrowth clears the settings that do not decide whether an import accepts a file: ranges and
// lists, which the import extends, and the choice of time parts. The result is only for comparing.
func withoutGrowth(s *schemas.Schema) *schemas.Schema {
	bare := *s
	bare.Ignore = nil
	bare.Columns = nil
	var partsOf string
	for _, c := range s.Columns {
		if c.Part != "" {
			partsOf = cmp.Or(partsOf, c.Of)
			continue
		}
		if !c.Percent {
			c.Min, c.Max = 0, 0
		}
		if c.Kind == schemas.Text {
			c.Length = 0
		}
		c.LongTail = false
		if len(c.Categories) > 0 { // a marker such as NA is a value only if it is listed
			c.Categories = slices.DeleteFunc(slices.Clone(c.Categories),
				func(word string) bool { return !schemas.IsMissingWord(word) })
		}
		bare.Columns = append(bare.Columns, c)
	}
	bare.Columns = append(bare.Columns, schemas.Column{Of: partsOf})
	return &bare
}
