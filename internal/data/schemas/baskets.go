package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// PurchaseHistory returns the column that lists the labels of a customer's earlier rows. It returns
// nil unless s describes a purchase log, which has such a column and a time column.
func PurchaseHistory(s *Schema) *Column {
	if s == nil || !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Kind == Time }) {
		return nil
	}
	for i := range s.Columns {
		if c := &s.Columns[i]; c.gathered() && c.Of == s.Label {
			return c
		}
	}
	return nil
}

// HasReceipts reports whether s describes a purchase log without customers. Its history is by the
// group column instead.
func HasReceipts(s *Schema) bool {
	history := PurchaseHistory(s)
	return history != nil && s.namesReceipts(history.By)
}

func (s *Schema) namesReceipts(column string) bool {
	k := s.column(column)
	return s.Baskets && k >= 0 && s.Columns[k].Group && s.Columns[k].Kind == Key
}

// MaxQuantity is the default bound of a quantity column, in both directions. No model scales the
// column, so a wide range costs nothing, and every shop's file fits it.
const MaxQuantity = 1e9

// qualifiesPurchase reports whether the column only says whether its row counts as a purchase.
func (c *Column) qualifiesPurchase() bool { return c.Quantity || c.Cancelled }

// describesAction reports whether the column says what happened in its row. Only a node's log reads
// it, so it is no feature and has no statistics.
func (c *Column) describesAction() bool { return c.qualifiesPurchase() || c.Event || c.Search }

// completePurchase sets the default kind and range of a quantity or cancelled column.
func (c *Column) completePurchase() {
	switch {
	case c.Cancelled:
		c.Kind = cmp.Or(c.Kind, Boolean)
	case c.Quantity && cmp.Or(c.Kind, Numeric) == Numeric:
		c.Kind, c.Max = Numeric, cmp.Or(c.Max, MaxQuantity)
		c.Min = cmp.Or(c.Min, -c.Max)
	}
}

func (s *Schema) checkBaskets() error {
	if s.Baskets && PurchaseHistory(s) == nil {
		return errors.New("baskets requires a time column, and a sequence column with of set to the " +
			"label and by set to the customer or the group")
	}
	quantities := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Quantity {
			quantities++
		}
		switch {
		case c.Quantity && !s.Baskets, c.Cancelled && !s.Baskets && !s.hasTotals():
			return columnError(i, fmt.Errorf("column %s: quantity and cancelled require baskets: true, "+
				"or for cancelled a history with totals", c.Name))
		case c.qualifiesPurchase() && c.Required:
			return columnError(i, fmt.Errorf("column %s: a quantity or cancelled column cannot be "+
				"required, because feedback has no value for it", c.Name))
		case quantities > 1:
			return columnError(i, fmt.Errorf("column %s: only one column can set quantity", c.Name))
		}
	}
	return nil
}

// TimeLike converts a time in Unix seconds to the unit of another stored time.
func TimeLike(stored, seconds float64) float64 {
	_, unit := TimeOf(stored)
	return unit.number(seconds)
}

// ListIn returns row k of a request's history input, in the form that Catalogue.Find reads.
func ListIn(v *Values, k int) any {
	if v.Mixed != nil && v.Mixed[k] != nil {
		return v.Mixed[k]
	}
	return v.text(k)
}
