package parse

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Probe reads the values of a column whose kind is not known yet, as an import would read them.
// It is for schema inference.
type Probe struct{ fields fieldParser }

// NewProbe returns a probe for one column. semicolons says that these separate the file's fields.
func (p Parser) NewProbe(semicolons bool) *Probe {
	probe := &Probe{newFieldParser(p, &schemas.Schema{Columns: make([]schemas.Column, 1)})}
	probe.fields.pointsMayGroup = semicolons
	return probe
}

// Read reads a text as the only column of a schema.
func (p *Probe) Read(s *schemas.Schema, text string, into []float64) error {
	return p.fields.parse(s, 0, text, into)
}

// IsMissing reports whether the settings make a trimmed text a missing value.
func (p *Probe) IsMissing(text string) bool { return slices.Contains(p.fields.missing, text) }

// AddMissing adds words for a missing value.
func (p *Probe) AddMissing(words []string) { p.fields.missing = append(p.fields.missing, words...) }

// Unit returns the currency or per cent sign of the first amount that has one.
func (p *Probe) Unit() string { return p.fields.numbers[0].unit }

// Number rewrites an amount in Go's syntax, without its unit.
func (p *Probe) Number(text string) (string, error) { return p.fields.numbers[0].amount(text) }

// LearnDateOrder takes the order of day and month from a date that shows it, unless it is known.
func (p *Probe) LearnDateOrder(text string) { p.fields.times.learn(text) }

// DateOrder returns the order of day and month; empty while it is unknown.
func (p *Probe) DateOrder() string { return p.fields.times.order }

// YearFirst rewrites a date that has its year last, if the order is known.
func (p *Probe) YearFirst(text string) string { return p.fields.times.yearFirst(text) }

// IsAmbiguous reports whether an error of Read is about a value that a setting would make readable.
func (p *Probe) IsAmbiguous(text string, err error) bool {
	text, _ = schemas.CutUnit(text)
	number := strings.Trim(joinGroups(text), "0123456789.,+-") == "" &&
		p.fields.config.Numbers == ""
	return errors.Is(err, schemas.ErrDates) || number &&
		(errors.Is(err, validate.ErrThousands) || errors.Is(err, validate.ErrDecimalComma))
}

// CheckThousands returns an error if all decimal signs so far may be thousands separators.
func (p *Probe) CheckThousands() error {
	f := &p.fields
	warning := f.numbers[0].thousandsWarning()
	if warning == "" || !f.pointsMayGroup || f.config.Numbers != "" || f.config.DecimalComma {
		return nil
	}
	return fmt.Errorf("%s: %w", warning, validate.ErrThousands)
}
