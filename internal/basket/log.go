package basket

import (
	"iter"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timeline"
)

// Log indexes a node's purchases by customer. It is derived from rows, lives only in memory, and is
// not safe for concurrent use.
type Log struct {
	Items *Items

	layout layout
	// The purchases of changed customers are not in `recent` until the next call of settle.
	customers *timeline.Index[line]
	calendar  calendar
	recent    popularity
	backlog   backlog
	// testSplit is true if the rows come from a table with a test split; see reserves.
	testSplit bool
	receipts  bool // the rows have no customers; see receipts.go
	// events is nil unless this is an event log. It then takes the place of `customers`.
	events *eventLog
}

// NewLog returns an empty log for the model with the given schema.
func NewLog(model *schemas.Schema) *Log {
	l := &Log{Items: newItems(model.LabelColumn()), customers: timeline.New[line](),
		receipts: schemas.HasReceipts(model)}
	if model.Problem() == schemas.Events {
		l.events = newEventLog()
	}
	return l
}

// Len returns the number of rows in the log.
func (l *Log) Len() int {
	if l.events != nil {
		return l.events.rows
	}
	return l.customers.Len()
}

// isPersonal reports whether the log is one person's, as on a device. Such a log says nothing about
// popularity, and has too few baskets to hold out a share of them.
func (l *Log) isPersonal() bool { return len(l.customers.Events) == 1 && !l.receipts }

// Add adds a row of the schema s, which must describe a purchase log (see schemas.PurchaseHistory).
// Items are matched by name, so s may list other items than the model's schema.
func (l *Log) Add(s *schemas.Schema, row schemas.Row, use Use) {
	if l.events != nil {
		l.addEvents(s, row, use)
	} else if customer, n, ok := l.edit(s, row); ok {
		n.use = use
		l.customers.Add(customer, n)
	}
}

// Load calls `fill`, which adds about n rows to the empty log and does nothing else with it. The
// rows then take less memory; see timeline.Index.Load.
func (l *Log) Load(n int, fill func()) {
	if l.events != nil {
		l.events.load(n, fill)
		return
	}
	l.customers.Load(n, fill)
}

// Remove undoes an earlier Add of the row.
func (l *Log) Remove(s *schemas.Schema, row schemas.Row) {
	if l.events != nil {
		l.removeEvents(s, row)
		return
	}
	customer, n, ok := l.edit(s, row)
	if !ok {
		return
	}
	found := false
	l.customers.Delete(customer, 0, func(o line) bool {
		first := !found && o.item == n.item && o.order == n.order && o.quantity == n.quantity &&
			o.cancelled == n.cancelled && (o.time == n.time || o.sameOrder(n))
		found = found || first
		return first
	})
}

// edit reads a row, and marks its customer as changed.
func (l *Log) edit(s *schemas.Schema, row schemas.Row) (customer float64, n line, ok bool) {
	if l.layout.schema != s {
		l.layout, l.testSplit = layoutOf(s), l.testSplit || s.TestSplit
	}
	customer = row[l.layout.customer]
	n, ok = l.layout.read(row, l.Items)
	l.backlog.rows++
	l.backlog.longest = max(l.backlog.longest, len(l.customers.Events[customer]))
	if ok && l.customers.Touch(customer, 0) {
		l.countRecent(customer, -1)
	}
	return customer, n, ok
}

// settle brings the baskets and the popularity up to date.
func (l *Log) settle() {
	l.backlog = backlog{}
	l.recent.grow(l.Items.Len())
	if l.events != nil {
		l.settleEvents()
	}
	if len(l.customers.Changed) == 0 {
		return
	}
	stale, sameDays := maps.Keys(l.customers.Changed), l.calendar.personal == l.isPersonal()
	for _, customer := range slices.Sorted(stale) {
		formBaskets(l.customers.Events[customer])
		for b := range basketsIn(l.customers.Events[customer]) {
			sameDays = sameDays && (l.calendar.covers(b.time()) || l.addDay(b.time()))
		}
	}
	if !sameDays {
		l.calendar, l.recent = newCalendar(l.lineTimes, l.basketTimes, l.isPersonal()), popularity{}
		stale = maps.Keys(l.customers.Events)
		l.recent.grow(l.Items.Len())
	}
	for _, customer := range slices.Sorted(stale) {
		l.countRecent(customer, 1)
	}
	l.customers.Settled()
}

func (l *Log) lineTimes(yield func(float64) bool) {
	for _, lines := range l.customers.Events {
		for _, n := range lines {
			if !yield(n.time) {
				return
			}
		}
	}
}

func (l *Log) basketTimes(yield func(float64) bool) {
	for _, lines := range l.customers.Events {
		for b := range basketsIn(lines) {
			if !yield(b.time()) {
				return
			}
		}
	}
}

func (l *Log) countRecent(customer float64, sign int32) {
	for b := range basketsIn(l.customers.Events[customer]) {
		l.countBasket(&l.recent, customer, b, sign)
	}
}

// basket is one basket and the lines that precede it.
type basket struct {
	lines []line // the customer's lines up to the end of the basket
	from  int32  // index of the basket's first line
	use   Use    // the lowest use of its purchases
}

func (b basket) time() float64   { return b.lines[b.from].time }
func (b basket) history() []line { return b.lines[:b.from] }

func (b basket) items(yield func(int32) bool) {
	for _, n := range b.lines[b.from:] {
		if n.bought && !yield(n.item) {
			return
		}
	}
}

// basketsIn yields the baskets in a customer's lines that have a purchase, oldest first.
func basketsIn(lines []line) iter.Seq[basket] {
	return func(yield func(basket) bool) {
		for from, to := 0, 0; from < len(lines); from = to {
			use, bought := Test, false
			for ; to < len(lines) && lines[to].time == lines[from].time; to++ {
				if lines[to].bought {
					use, bought = min(use, lines[to].use), true
				}
			}
			if bought && !yield(basket{lines[:to], int32(from), use}) {
				return
			}
		}
	}
}

// baskets yields all baskets with their customers, in a fixed order.
func (l *Log) baskets(yield func(float64, basket) bool) {
	l.settle()
	for _, customer := range slices.Sorted(maps.Keys(l.customers.Events)) {
		for b := range basketsIn(l.customers.Events[customer]) {
			if !yield(customer, b) {
				return
			}
		}
	}
}
