package infer

import (
	"errors"
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// leaveOutUnreadable marks a column as unusable if its numbers are ambiguous or in several
// currencies, and the draft does not need it. It reports whether it did.
func (d *drafter) leaveOutUnreadable(p *profile) bool {
	if d.mayNeed(p) {
		return false
	}
	mixed := func(w validate.Warning) bool { return w.Kind == validate.Units }
	switch err := p.checkAmbiguous(); {
	case errors.Is(err, validate.ErrThousands), errors.Is(err, validate.ErrDecimalComma):
		p.unusable = "the number format is ambiguous; name it with --numbers"
	case p.fits(schemas.Numeric) && !d.how.AsIs &&
		slices.ContainsFunc(new(validate.Review).CheckColumn(p.name, &p.checks, false), mixed):
		p.unusable = "the amounts are in several currencies"
		if p.probe.HasPercentages() {
			p.unusable = "only some of the percentages have a % sign"
		}
	default:
		return false
	}
	return true
}

// mayNeed reports whether the draft may depend on a column's numbers. Forecasts, purchase logs and
// event logs read only the label, a quantity, and what the caller asks for.
func (d *drafter) mayNeed(p *profile) bool {
	label := d.options.Label
	if p.kept || p.kind != "" || SameName(p.name, label) || coltype.Quantity(p.name) {
		return true
	}
	isEventLog := slices.ContainsFunc(d.columns, func(c *profile) bool { return c.event == itemRole })
	forecasts := d.choices.Horizon != "" && label != ""
	return !forecasts && !isEventLog && !d.choices.Baskets && !coltype.Of(label).Item
}
