package infer

import (
	"time"

	"choir.example/internal/data/schemas"
)

// namesTime reports whether the caller or the column's name says that it holds times.
func (d *drafter) namesTime(p *profile) bool {
	if p.kind != "" {
		return p.kind == schemas.Time
	}
	h := p.header
	return SameName(p.name, d.choices.Time) || SameName(p.name, d.choices.Since) ||
		h.Time && !h.Measure && !h.ID && !durationNames.MatchString(p.name)
}

// isSerialDate reports whether a number is a spreadsheet's date of this century, in a column that
// is said to hold times. In other columns, such a number is an amount or an id.
func (p *profile) isSerialDate(text string) bool {
	if !p.namedAsTime {
		return false
	}
	date, ok := schemas.SerialDate(text)
	if !ok {
		return false
	}
	t, _ := schemas.ReadTime(date, time.UTC) // cannot fail: SerialDate wrote the date
	return ofThisCentury(t)
}

// isCounter reports whether the column has numbers that are neither dates nor Unix times.
func (p *profile) isCounter() bool {
	return p.fits(schemas.Numeric) && !p.fits(schemas.Time) && p.low < 1e7
}
