package productfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// These limits bound the memory of one product.
const (
	MaxText       = 1 << 10 // bytes of an id, a title or a value
	MaxAttributes = 32
	MaxValues     = 256 // of one attribute
)

// Row is what a file says about one product. It leaves the rest of the product unchanged.
type Row struct {
	Line         int
	ID           string
	Title        string
	HasTitle     bool
	Availability Availability
	Publication  Availability // Unavailable for a draft or a hidden product, whatever its stock
	Attributes   []Attribute  // sorted by name
}

// Attribute holds a product's values of one attribute, sorted. It may have none.
type Attribute struct {
	Name   string
	Values []string
}

// AttributeName returns the form in which the names of columns and attributes are compared, such as
// product_type for "Product Type".
func AttributeName(spelled string) string {
	separates := func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N, unicode.M) }
	words := strings.FieldsFunc(strings.ToLower(schemas.Composed(spelled)), separates)
	return strings.Join(words, "_")
}

// Value returns the form in which the values of attributes are compared.
func Value(spelled string) string {
	value := strings.ToLower(schemas.WithoutFraction(schemas.FoldedID(schemas.Composed(spelled))))
	levels := strings.Split(value, ">")
	for i := range levels {
		levels[i] = strings.TrimSpace(levels[i])
	}
	if slices.Contains(levels, "") { // no path, as in ">5 kg"
		return value
	}
	return strings.Join(levels, pathSeparator)
}

var (
	errRounded = errors.New("a spreadsheet has rounded the id; export the column as text")
	roundedID  = regexp.MustCompile(`^\d[.,]\d+E\+\d+$`)
)

// parse converts a record to a row.
func (r *roles) parse(one record, ids *IDs) (row Row, err error) {
	inColumn := func(column int, err error) error {
		return fmt.Errorf("column %s: %w", r.header[column], err)
	}
	for _, column := range []int{r.id, r.title, r.available} {
		if one.isNested(column) {
			return row, inColumn(column, errors.New("expected a single value"))
		}
		if err := CheckText(one.text(column)); err != nil {
			return row, inColumn(column, err)
		}
	}
	row = Row{Line: one.line, ID: ids.Of(one.text(r.id)), HasTitle: one.has(r.title),
		Title: schemas.SingleSpaced(schemas.Composed(one.text(r.title)))}
	switch {
	case row.ID == "":
		return row, inColumn(r.id, errors.New("the id is empty"))
	case roundedID.MatchString(row.ID):
		return row, inColumn(r.id, errRounded)
	}
	if row.Availability, err = parseAvailability(one.text(r.available), r.negated); err != nil {
		return row, inColumn(r.available, err)
	}
	for _, column := range r.published {
		row.Publication = max(row.Publication, parsePublication(one.text(column)))
	}
	for _, a := range r.attributes {
		if !one.has(a.column) {
			continue
		}
		values, err := a.values(one.cells[a.column])
		if err != nil {
			return row, inColumn(a.column, err)
		}
		row.Attributes = append(row.Attributes, Attribute{a.name, values})
	}
	return row, nil
}

// CheckText returns an error if a catalogue cannot hold an id, a title or a value.
func CheckText(text string) error {
	switch {
	case len(text) > MaxText:
		return fmt.Errorf("the text has %d bytes, but is limited to %d", len(text), MaxText)
	case !utf8.ValidString(text):
		return usererr.WithKind(errors.New("the text is not valid UTF-8"), validate.ErrEncoding)
	}
	return nil
}

// attributeColumn is a column that holds an attribute.
type attributeColumn struct {
	name   string
	column int
	commas bool // whether commas separate values, as bars always do
}

// pathSeparator separates the levels of a category, as in "Home > Vases".
const pathSeparator = " > "

// values returns the values in a cell. A path yields each of its levels and prefixes.
func (a attributeColumn) values(cell any) (values []string, _ error) {
	list, isList := cell.([]any)
	if !isList {
		list = []any{cell}
	}
	var texts []string
	for _, element := range list {
		switch element.(type) {
		case []any, map[string]any:
			return nil, errors.New("expected a value or a list of values")
		}
		texts = append(texts, parse.CellText(element))
	}
	if !isList {
		texts = a.split(texts[0])
	}
	for _, text := range texts {
		if err := CheckText(text); err != nil {
			return nil, err
		}
		levels := strings.Split(Value(text), pathSeparator)
		for i, level := range levels {
			if level != "" {
				values = append(values, level, strings.Join(levels[:i+1], pathSeparator))
			}
		}
	}
	slices.Sort(values)
	values = slices.Compact(values)
	if len(values) > MaxValues {
		return nil, fmt.Errorf("got %d values; expected at most %d", len(values), MaxValues)
	}
	return values, nil
}

// commasToBars keeps the commas that WooCommerce escapes.
var commasToBars = strings.NewReplacer(`\,`, ",", ",", "|", "，", "|")

func (a attributeColumn) split(text string) []string {
	if a.commas {
		text = commasToBars.Replace(text)
	}
	return strings.Split(text, "|")
}
