// Package productfile reads the files from which a node fills its catalogue: the product exports of
// shop systems, product feeds and stock lists. It guesses which columns hold the id, the title, the
// availability and the attributes, and refuses a file that leaves the choice open.
package productfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ErrInvalid marks the errors that are caused by a file, so that a retry cannot fix them.
var ErrInvalid = errors.New("invalid file of products")

// Options says how to read a file, and how it meets the stored products.
type Options struct {
	Name   string         `json:"name"` // of the file, for errors
	Format readers.Format `json:"format,omitempty"`
	CSV    readers.CSV    `json:"csv"`
	// Columns overrides the guess. The name None selects no column.
	Columns Columns `json:"columns"`
	// Replace removes the products and attributes that the file lacks. Those products are
	// unavailable until a file lists them again.
	Replace bool `json:"replace,omitempty"`
	// Variants combines the rows of one id. Without it, they must be equal.
	Variants bool `json:"variants,omitempty"`
	DryRun   bool `json:"dry_run,omitempty"`
	// Unattended is true if nobody reads which columns were guessed. A guess must then not add an
	// attribute to the catalogue, because the key may be misspelt.
	Unattended bool `json:"-"`
}

// sampleRows is the number of rows from which the columns are guessed.
const sampleRows = 1000

// Result describes a file that has been read.
type Result struct {
	Columns Columns
	Rows    int // valid rows
	Skipped int // invalid rows
	// Unmatched is true if the table lists items, but none of a file with several products.
	Unmatched bool
}

// Read calls `each` for every product in a file. `table` is the schema of the table whose items the
// file describes, and `known` is the layout of its catalogue.
func Read(
	file io.Reader, o Options, table *schemas.Schema, known Layout, each func(Row) error,
) (Result, error) {
	src, err := open(file, o, table)
	if err != nil {
		return Result{}, err
	}
	defer src.close()
	r := &reader{options: o, src: src, ids: NewIDs(table), each: each,
		guesser: guesser{given: o.Columns, known: known, table: table}}
	if err := r.readAll(); err != nil {
		return Result{}, err
	}
	const several = 3
	r.result.Unmatched = !r.matched && r.result.Rows >= several && len(r.ids.label.Categories) > 0
	return r.result, nil
}

type reader struct {
	options Options
	src     source
	ids     *IDs
	each    func(Row) error
	guesser guesser

	sample  []record
	roles   *roles
	parent  record // the first row of the current product, in a file that lists variants below it
	matched bool   // whether the table lists one of the ids
	result  Result
}

func (r *reader) readAll() error {
	var err error
	for err == nil && len(r.sample) < sampleRows {
		var one record
		if one, err = r.next(); err == nil {
			r.sample = append(r.sample, one)
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if len(r.sample) == 0 {
		return fmt.Errorf("%s has no products", r.options.Name)
	}
	if err := r.guess(); err != nil {
		return err
	}
	for _, one := range r.sample {
		if err := r.deliver(one); err != nil {
			return err
		}
	}
	for err == nil {
		var one record
		if one, err = r.next(); err == nil {
			err = r.deliver(one)
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case r.result.Rows == 0:
		return fmt.Errorf("%s has no valid products", r.options.Name)
	}
	return r.src.checkIDs(r.roles.id)
}

// next returns the next record that is not skipped.
func (r *reader) next() (record, error) {
	for {
		one, err := r.src.next()
		if !errors.As(err, new(*validate.BadRow)) {
			return one, err
		}
		if err := r.skip(err); err != nil {
			return one, err
		}
	}
}

// skip counts an invalid row, or returns its error if there are too many.
func (r *reader) skip(err error) error {
	if r.result.Skipped >= r.options.CSV.SkipBad {
		return err
	}
	r.result.Skipped++
	return nil
}

// guess assigns the columns. It is repeated when a JSON object brings a new key.
func (r *reader) guess() error {
	for _, name := range r.src.header() {
		if err := CheckText(name); err != nil {
			return fmt.Errorf("%s: header: %w", r.options.Name, err)
		}
	}
	next, err := r.guesser.guess(r.src.header(), r.sample)
	if err == nil && r.roles != nil && !next.extends(r.roles) {
		err = errors.New("later rows have other keys for the id, the title or the availability; " +
			"name these columns")
	}
	if err == nil && r.options.Unattended {
		err = r.checkAttributes(next)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.options.Name, err)
	}
	r.roles = next
	r.result.Columns = next.columns()
	return nil
}

// checkAttributes returns an error if a guess would add an attribute to the catalogue. A catalogue
// without titles and attributes accepts those with usual names.
func (r *reader) checkAttributes(guessed *roles) error {
	if r.options.Replace || r.options.Columns.Attributes != nil {
		return nil
	}
	known := r.guesser.known
	isFirst := len(known.Attributes) == 0 && !known.HasTitleColumn
	for _, a := range guessed.attributes {
		isUsual := isFirst && hasWord(a.name, attributeWords)
		if !isUsual && !slices.Contains(known.Attributes, a.name) {
			return columnsError(fmt.Errorf("the catalogue has no attribute %s; it has %s",
				schemas.Quoted(guessed.header[a.column]),
				cmp.Or(strings.Join(known.Attributes, ", "), None)))
		}
	}
	return nil
}

func (r *reader) deliver(one record) error {
	if len(one.cells) > len(r.roles.header) {
		r.sample = append(r.sample, one)
		if err := r.guess(); err != nil {
			return err
		}
	}
	if r.isVariant(one) {
		if one.text(r.roles.id) == "" { // a further image of the product
			return nil
		}
		r.inherit(one)
	} else {
		r.parent = one
	}
	row, err := r.roles.parse(one, r.ids)
	if err != nil {
		return r.skip(badRow(r.options.Name, one.line, err))
	}
	r.result.Rows++
	r.matched = r.matched || r.ids.lists(row.ID)
	return r.each(row)
}

// isVariant reports whether a row continues the product above it, as in Shopify's exports.
func (r *reader) isVariant(one record) bool {
	handle := one.text(r.roles.handle)
	return handle != "" && handle == r.parent.text(r.roles.handle) && one.text(r.roles.title) == ""
}

// inherit fills a variant's empty title, status and attributes from its product.
func (r *reader) inherit(variant record) {
	fill := func(column int) {
		if variant.has(column) && variant.text(column) == "" && r.parent.has(column) {
			variant.cells[column] = r.parent.cells[column]
		}
	}
	fill(r.roles.title)
	for _, column := range r.roles.published {
		fill(column)
	}
	for _, a := range r.roles.attributes {
		fill(a.column)
	}
}

func badRow(name string, line int, err error) error {
	return &validate.BadRow{Line: line, Err: fmt.Errorf("%s:%d: %w", name, line, err)}
}
