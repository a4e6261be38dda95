package parse

import (
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Probe parses the values of a column whose kind is not yet known, in the same way as an import
// would. Schema inference uses it.
type Probe struct{ fields fieldParser }

// NewProbe returns a Probe for one column. The semicolons argument reports whether the file's field
// separator is a semicolon.
func (p Parser) NewProbe(semicolons bool) *Probe {
	probe := &Probe{newFieldParser(p, &schemas.Schema{Columns: make([]schemas.Column, 1)})}
	probe.fields.pointsMayGroup = semicolons
	return probe
}

// Read parses text as a value of the only column of s.
func (p *Probe) Read(s *schemas.Schema, text string, into []float64) error {
	return p.fields.parse(s, 0, text, into)
}

// ShortNumber parses a number such as -12.5 much faster than Read. It returns false for any other
// text, and if the file's format may give the point another meaning.
func (p *Probe) ShortNumber(text string) (x float64, ok bool) {
	digits := strings.TrimPrefix(text, "-")
	if digits == "" || !IsDigit(digits[0]) || !IsDigit(digits[len(digits)-1]) ||
		p.fields.pointsMayGroup || dialects.HasDecimalComma(p.fields.numbers[0].form) {
		return 0, false
	}
	x, ok = parseShortNumber(digits)
	if len(digits) < len(text) {
		x = -x
	}
	return x, ok
}

// Accepts reports whether Read would succeed for a column with one value. It rejects text much
// faster, because it does not try the other number formats for a hint.
func (p *Probe) Accepts(s *schemas.Schema, text string) bool {
	p.fields.noHints = true
	err := p.Read(s, text, make([]float64, 1))
	p.fields.noHints = false
	return err == nil
}

// IsMissing reports whether text, which must be trimmed, is configured to mean a missing value.
func (p *Probe) IsMissing(text string) bool { return p.fields.isMissing(text) }

// AddMissing adds strings that mean a missing value.
func (p *Probe) AddMissing(words []string) { p.fields.missing = append(p.fields.missing, words...) }

// Unit returns the currency or per cent sign of the first amount that has one.
func (p *Probe) Unit() string { return p.fields.numbers[0].unit }

// HasPercentages reports whether any number has had a per cent sign.
func (p *Probe) HasPercentages() bool { return p.fields.numbers[0].percent }

// Number removes the currency from an amount, and writes the number in Go's syntax. For example,
// "$1,249" becomes "1249", and "2,5 %" becomes "2.5%".
func (p *Probe) Number(text string) (string, error) {
	number, err := p.fields.numbers[0].amount(&schemas.Column{}, text)
	if schemas.IsPercentage(text) {
		number += schemas.PercentSign
	}
	return number, err
}

// UseOwnForm gives the column its format from Table.ColumnForms.
func (p *Probe) UseOwnForm(form string) { p.fields.numbers[0].useOwnForm(form) }

// LearnDateOrder infers the order of day and month from text, if the order is still unknown and the
// date is unambiguous.
func (p *Probe) LearnDateOrder(text string) { p.fields.times.learn(text) }

// DateOrder returns the order of day and month, or "" if it is still unknown.
func (p *Probe) DateOrder() string { return p.fields.times.order }

// YearFirst moves the year from the end of a date to its start. It does so only if the order of day
// and month is known.
func (p *Probe) YearFirst(text string) string { return p.fields.times.yearFirst(text) }

// IsAmbiguous reports whether err, returned by Read for text, could be resolved by setting a date
// or number format.
func (p *Probe) IsAmbiguous(text string, err error) bool {
	text, _ = schemas.CutUnit(text)
	number := strings.Trim(joinGroups(text), "0123456789.,+-") == "" &&
		p.fields.config.Numbers == ""
	return errors.Is(err, schemas.ErrDates) || number &&
		(errors.Is(err, validate.ErrThousands) || errors.Is(err, validate.ErrDecimalComma))
}

// CheckThousands returns an error if all decimal separators seen so far could be thousands
// separators.
func (p *Probe) CheckThousands() error {
	f := &p.fields
	warning := f.numbers[0].thousandsWarning()
	if warning == "" || !f.pointsMayGroup || f.config.Numbers != "" || f.config.DecimalComma {
		return nil
	}
	return fmt.Errorf("%s: %w", warning, validate.ErrThousands)
}
