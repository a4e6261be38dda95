package basket

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"
)

// A log of receipts has no customers, and is indexed by the receipt's number instead. Numbers may
// be reused, so each basket counts as a customer of its own, and none has a history.

// history returns the lines from which a customer's next basket is predicted.
func (l *Log) history(customer float64) []line {
	if l.receipts {
		return nil
	}
	return l.customers.Events[customer]
}

// known returns the lines from which a stored basket is predicted in an evaluation. For a receipt,
// they are half of its own items, rounded down. All models get the same half, whatever their ids.
func (l *Log) known(b basket) []line {
	if !l.receipts {
		return b.history()
	}
	lot := func(n line) uint64 {
		return mix(math.Float64bits(n.time) + uint64(crc32.ChecksumIEEE([]byte(l.Items.Name(n.item)))))
	}
	lines := slices.DeleteFunc(slices.Clone(b.lines[b.from:]), func(n line) bool { return !n.bought })
	slices.SortFunc(lines, func(a, b line) int { return cmp.Compare(lot(a), lot(b)) })
	return lines[:len(lines)/2]
}

// predictFrom sets the signals for a basket, given the lines that are known before it.
func (r *Recommender) predictFrom(on *shelves, known []line) {
	r.signals.begin(on, nil)
	r.signals.personal = r.Log.isPersonal()
	r.signals.setHistory(known, &r.Log.calendar)
	if r.Log.receipts {
		r.signals.forItems(r.signals.owned)
	} else {
		r.signals.forNextBasket(r.Local)
	}
}

// buyers yields the lines of everyone who counts as one customer, in a fixed order.
func (l *Log) buyers(yield func(customer float64, lines []line) bool) {
	previous := math.NaN()
	for customer, b := range l.baskets {
		lines := l.customers.Events[customer]
		if l.receipts {
			lines = b.lines[b.from:]
		}
		if (l.receipts || customer != previous) && !yield(customer, lines) {
			return
		}
		previous = customer
	}
}
