package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// checkBasketsChoice returns an error if the caller asked for a purchase log, but the file has no
// time, or neither customers nor receipts.
func (d *drafter) checkBasketsChoice(item *profile) error {
	switch {
	case !d.choices.Baskets, item.event == itemRole:
	case d.customerColumn(item) == nil && d.receiptColumn(item) == nil:
		return d.errNoColumnFor("customer or receipt", "--owner COLUMN or --group")
	case d.orderColumn(item) == nil:
		return d.errNoColumnFor("time", "--time")
	}
	return nil
}

func (d *drafter) errNoItem() error { return d.errNoColumnFor("item", "--label") }

func (d *drafter) errNoColumnFor(what, flag string) error {
	return usererr.WithHint(fmt.Errorf("--baskets: found no %s column in %s", what, d.name),
		"name it with "+flag+" COLUMN")
}

// purchaseColumns defines and returns the quantity column and the cancelled columns of a purchase
// log. `taken` lists the columns that have another use.
func (d *drafter) purchaseColumns(taken []*profile) (found []*profile) {
	free := slices.DeleteFunc(slices.Clone(d.columns), func(p *profile) bool {
		return slices.Contains(taken, p) || p.excluded || p.group || p.owner || p.namesNodes ||
			p.lists || p.unusable != "" || !schemas.Readable(p.name)
	})
	if p := quantityColumn(free); p != nil {
		p.column = schemas.Column{Name: p.name, Quantity: true}
		found = append(found, p)
	}
	anyInherits := slices.ContainsFunc(d.columns, func(p *profile) bool { return p.inherits })
	for _, p := range free {
		if !p.asCancelled(d.rows, d.choices.Cancelled) {
			continue
		}
		// An empty column cannot show that it inherits, so it follows the layout of the file.
		if anyInherits && p.values == p.nullWords && d.choices.Inherit == nil {
			p.inherits = true
		}
		found = append(found, p)
	}
	return found
}

// quantityColumn returns the column that holds the number of units, or nil if there is none.
func quantityColumn(columns []*profile) (amount *profile) {
	for _, p := range columns {
		switch {
		case !p.fits(schemas.Numeric) || p.hasUnits() || p.high <= 0:
		case coltype.Quantity(p.name):
			return p
		// An amount is usually money, but few prices are exactly 1.
		case strings.EqualFold(p.name, "amount") && p.whole && 4*p.counts()["1"] >= p.values:
			amount = p
		}
	}
	return amount
}

// asCancelled makes the column a cancelled column if its name and values clearly say so.
// `chosen` is Choices.Cancelled.
func (p *profile) asCancelled(rows int, chosen []string) bool {
	c := schemas.Column{Name: p.name, Cancelled: true}
	switch {
	case coltype.Status(p.name):
		if c.OneOf, c.NoneOf = p.sortStatuses(chosen); c.OneOf == nil {
			return false
		}
	case coltype.CancellationReason(p.name) && 2*(p.values-p.nullWords) < rows:
		c.Filled = true
	case !coltype.Cancellation(p.name):
		return false
	case p.values > p.nullWords && p.isBoolean():
	// A date that most rows have is a deadline or a placeholder.
	case p.values == p.nullWords, p.isDates() && 2*(p.values-p.nullWords) < rows:
		c.Filled = true
	default:
		return false
	}
	p.column = c
	return true
}
