package basket

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// Use says what a row may be used for. Every row is part of its customer's history.
type Use uint8

const (
	// Train rows are counted, unless they are held out as the newest.
	Train Use = iota
	// Validate rows are never counted, but may be among the held-out baskets.
	Validate
	// Test rows are neither counted nor used to choose weights. Recommender.Test evaluates them.
	Test
)

// line is one row of a customer.
type line struct {
	time     float64 // Unix seconds, or the value of a counter such as an order number
	item     int32
	order    uint32 // hash of the order, or 0; only compared within one customer
	quantity float32
	use      Use
	// cancelled also voids the other lines of the order and item, which an earlier export had as paid.
	cancelled bool
	// bought is true for one line of each item that a basket has after cancellations.
	bought bool
}

// ownerOrder is the order of all lines if the owner column is also the group. That column may hold
// receipts or customers, so it joins the lines of a day, but no cancellation reaches other days.
// The hashes of other orders are odd.
const ownerOrder = 2

// sameOrder reports whether a later line continues the order of n. Receipt numbers may be reused,
// so it must follow within a day.
func (n line) sameOrder(later line) bool {
	return n.order != 0 && n.order == later.order && math.Abs(later.time-n.time) < secondsPerDay
}

// position identifies an item of an order. Without an order, the time takes its place.
func (n line) position() line {
	if n.order != 0 && n.order != ownerOrder {
		return line{order: n.order, item: n.item}
	}
	return line{time: n.time, item: n.item}
}

// layout locates the values of a line in the rows of one schema. An absent column has offset -1.
type layout struct {
	schema                                *schemas.Schema
	label                                 *schemas.Column
	customer, time, item, order, quantity int
	cancelled                             []int
	ownerIsGroup                          bool
}

func layoutOf(s *schemas.Schema) layout {
	f := layout{schema: s, label: s.LabelColumn(), item: s.LabelPlace(), order: -1, quantity: -1}
	customer := schemas.PurchaseHistory(s).By
	for i := range s.Columns {
		c := &s.Columns[i]
		switch at, _ := s.Place(c.Name); {
		case c.Name == customer && c.Kind == schemas.Key:
			f.customer, f.order = at, at
		case c.Name == customer:
			f.customer, f.ownerIsGroup = at, c.Group
		case c.Kind == schemas.Time:
			f.time = at
		case c.Group:
			f.order = at
		case c.Quantity:
			f.quantity = at
		case c.Cancelled:
			f.cancelled = append(f.cancelled, at)
		}
	}
	return f
}

// read converts a row to a line. It returns false if the row is incomplete.
func (f *layout) read(row schemas.Row, items *Items) (line, bool) {
	n := line{time: row[f.time], quantity: 1}
	if f.quantity >= 0 && !math.IsNaN(row[f.quantity]) {
		n.quantity = float32(row[f.quantity])
	}
	// A negative row cancels an earlier one, whatever its own status is.
	n.cancelled = n.quantity >= 0 &&
		slices.ContainsFunc(f.cancelled, func(at int) bool { return row[at] == 1 })
	if math.IsNaN(row[f.customer] + row[f.item] + n.time) {
		return n, false
	}
	if seconds := float64(schemas.StoredTime(n.time).Unix()); seconds >= firstDate {
		n.time = seconds
	}
	if f.order >= 0 && !math.IsNaN(row[f.order]) {
		n.order = uint32(uint64(row[f.order])) | 1
	}
	if f.ownerIsGroup && n.time >= firstDate {
		n.order = ownerOrder
	}
	n.item = items.add(nameIn(f.label, int32(row[f.item])))
	return n, true
}

// formBaskets sorts a customer's lines into baskets, oldest first, and sets line.bought. Afterwards
// a basket is a run of lines with the same time.
func formBaskets(lines []line) {
	// An order's lines may have been scanned at different times. Give them all the first one.
	slices.SortFunc(lines, func(a, b line) int {
		if a.order != b.order {
			return cmp.Compare(a.order, b.order)
		}
		return cmp.Compare(a.time, b.time)
	})
	for i := 1; i < len(lines); i++ {
		if lines[i-1].sameOrder(lines[i]) {
			lines[i].time = lines[i-1].time
		}
	}
	slices.SortFunc(lines, func(a, b line) int {
		switch { // cmp.Or would compare all fields
		case a.time != b.time:
			return cmp.Compare(a.time, b.time)
		case a.item != b.item:
			return cmp.Compare(a.item, b.item)
		}
		return cmp.Or(cmp.Compare(a.order, b.order), cmp.Compare(a.quantity, b.quantity),
			cmp.Compare(a.use, b.use))
	})
	markPurchases(lines)
}

// markPurchases sets line.bought in sorted lines. It walks backwards, so that returned units cancel
// the latest purchases of their item.
func markPurchases(lines []line) {
	voided, returned := map[line]bool{}, map[int32]float32{}
	for _, n := range lines {
		if n.cancelled {
			voided[n.position()] = true
		}
	}
	var units, void, back float32 // of the current basket and item
	for i := len(lines) - 1; i >= 0; i-- {
		n := &lines[i]
		more := i > 0 && lines[i-1].time == n.time && lines[i-1].item == n.item
		switch n.bought = false; {
		// Overlapping exports repeat lines, so identical lines count once.
		case more && lines[i-1].order == n.order && lines[i-1].quantity == n.quantity:
		case n.quantity < 0:
			back -= n.quantity
		case voided[n.position()]:
			void += n.quantity
		default:
			units += n.quantity
		}
		if more {
			continue
		}
		// A refunded order may also have a credit note, which must not cancel a second purchase.
		back = max(back+returned[n.item]-void, 0)
		if back > units {
			returned[n.item] = back - units
		} else {
			delete(returned, n.item)
		}
		n.bought, units, void, back = units > back, 0, 0, 0
	}
}
