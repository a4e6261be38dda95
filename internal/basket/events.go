package basket

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timeline"
)

// maxKinds is the number of kinds of event that get weights of their own. Further kinds share the
// last one.
const maxKinds = 12

// event is one action of a visitor. A row with a search term and an item becomes two events.
type event struct {
	time     float64 // Unix seconds, or the value of a counter
	item     int32   // positive for an item; a search has the negated number of its term
	kind     uint8   // see eventLog.kinds; 0 if the row has none
	use      Use
	purchase bool
	named    bool // the row names the customer
}

func (e event) isSearch() bool { return e.item < 0 }

// visit holds the events of a session. A session in which a second customer signs in continues as
// another visit. A customer's events without a session form one visit.
type visit struct {
	events   []event
	key      float64 // the session, or the customer if there is none
	visitor  float64 // the customer if signedIn is true, and otherwise the session
	signedIn bool
	unsorted bool
}

// mention locates an event that has some item or word.
type mention struct {
	visit  int32
	second uint32
}

func secondOf(time float64) uint32 { return uint32(min(max(time, 0), math.MaxUint32-1)) }

// eventLog is the part of a Log that indexes an event log.
type eventLog struct {
	visits []visit
	// sessions holds each session's current visit, and loose each customer's visit without a session.
	sessions, loose map[float64]int32
	customers       map[float64][]int32 // all visits of each customer
	unsorted        []int32             // the visits whose events are out of order
	rows            int

	// The node's own pairs are not stored. A prediction reads them from the newest visits that mention
	// its items or words, so they are always current, and take little memory.
	byItem, byWord *timeline.Index[mention]
	terms          terms

	kinds    map[string]uint8
	kindRows [maxKinds]int
	// recount is true if the log's calendar or popularity does not cover all events.
	recount bool

	schema *schemas.Schema // of the last row; the remaining fields describe it
	places schemas.EventLayout
	label  *schemas.Column
	kind   *schemas.Column // may be nil
}

func newEventLog() *eventLog {
	return &eventLog{sessions: map[float64]int32{}, loose: map[float64]int32{},
		customers: map[float64][]int32{}, kinds: map[string]uint8{},
		byItem: timeline.New[mention](), byWord: timeline.New[mention]()}
}

// readEvents converts a row to its search and its event with an item, of which one may be absent.
func (l *Log) readEvents(s *schemas.Schema, row schemas.Row, use Use) (events []event) {
	x := l.events
	if x.schema != s {
		x.schema, x.places, x.label, x.kind = s, schemas.EventPlaces(s), s.LabelColumn(),
			schemas.EventColumn(s)
		l.testSplit = l.testSplit || s.TestSplit
	}
	_, customer := x.places.Visitor(row)
	e := event{time: row[x.places.Time], use: use, named: !math.IsNaN(customer)}
	if math.IsNaN(e.time) || !x.places.HasVisitor(row) {
		return nil
	}
	e.time = exactSeconds(e.time)
	if words := x.places.Words(row); len(words) > 0 {
		e.item = -x.terms.add(words)
		events = append(events, e)
	}
	if item := row[x.places.Item]; !math.IsNaN(item) {
		e.item = l.Items.add(nameIn(x.label, int32(item)))
		if x.kind != nil && !math.IsNaN(row[x.places.Kind]) {
			name := x.kind.Categories[int(row[x.places.Kind])]
			e.kind, e.purchase = x.kindNamed(name), slices.Contains(x.kind.Purchase, name)
		}
		events = append(events, e)
	}
	return events
}

// exactSeconds converts a stored time to Unix seconds with their fraction. It keeps a counter.
func exactSeconds(stored float64) float64 {
	t, unit := schemas.TimeOf(stored)
	switch {
	case t.Unix() < firstDate:
		return stored
	case unit.SinceEpoch():
		_, seconds := schemas.TimeOf(firstDate)
		return schemas.InUnit(stored, seconds)
	}
	return float64(t.Unix())
}

func (x *eventLog) kindNamed(name string) uint8 {
	if x.kinds[name] == 0 {
		x.kinds[name] = uint8(min(len(x.kinds)+1, maxKinds-1))
	}
	return x.kinds[name]
}

// viewKind returns the most frequent kind of event, which is taken to be a view.
func (x *eventLog) viewKind() uint8 {
	return uint8(slices.Index(x.kindRows[:], slices.Max(x.kindRows[:])))
}

func (l *Log) addEvents(s *schemas.Schema, row schemas.Row, use Use) {
	x, events := l.events, l.readEvents(s, row, use)
	if events == nil {
		return
	}
	id := l.visitFor(row, events[0].time)
	v := &x.visits[id]
	for _, e := range events {
		if n := len(v.events); n > 0 && e.time < v.events[n-1].time && !v.unsorted {
			v.unsorted, x.unsorted = true, append(x.unsorted, id)
		}
		if n := len(v.events); n == cap(v.events) { // append would double the capacity
			v.events = append(make([]event, 0, n+n/4+2), v.events...)
		}
		v.events = append(v.events, e)
		index, keys := x.keysOf(e)
		for _, key := range keys {
			index.Add(key, mention{id, secondOf(e.time)})
		}
		l.countEvent(e, v.visitor, 1)
	}
	x.rows++
}

// removeEvents leaves the mentions of a row, because readers skip those that have no event.
func (l *Log) removeEvents(s *schemas.Schema, row schemas.Row) {
	x, events := l.events, l.readEvents(s, row, Train)
	if events == nil {
		return
	}
	id := l.visitFor(row, math.Inf(-1))
	v := &x.visits[id]
	found := false
	for _, e := range events {
		same := func(o event) bool { return o.time == e.time && o.item == e.item && o.kind == e.kind }
		if at := slices.IndexFunc(v.events, same); at >= 0 {
			v.events = slices.Delete(v.events, at, at+1)
			found = true
			l.countEvent(e, v.visitor, -1)
		}
	}
	if found {
		x.rows--
	}
}

func (x *eventLog) keysOf(e event) (*timeline.Index[mention], []float64) {
	if e.isSearch() {
		return x.byWord, x.terms.keys(-e.item)
	}
	return x.byItem, []float64{float64(e.item)}
}

// visitFor returns the visit that a row belongs to, and creates it if necessary. If a session has
// several customers, a row that is later than its current visit makes that row's visit current.
func (l *Log) visitFor(row schemas.Row, time float64) int32 {
	x := l.events
	session, customer := x.places.Visitor(row)
	byKey, key, named := x.sessions, session, !math.IsNaN(customer)
	if math.IsNaN(session) {
		byKey, key = x.loose, customer
	}
	id, known := byKey[key]
	if !known || x.visits[id].isOfAnother(customer) {
		later := !known || len(x.visits[id].events) == 0 ||
			time >= x.visits[id].events[len(x.visits[id].events)-1].time
		if known {
			id = x.visitOf(customer, key)
		}
		if !known || id == noVisit {
			id, x.visits = int32(len(x.visits)), append(x.visits, visit{key: key, visitor: key})
		}
		if later {
			byKey[key] = id
		}
	}
	if v := &x.visits[id]; named && !v.signedIn {
		for _, e := range v.events {
			l.countVisitor(&l.recent, e.item, v.visitor, -1)
			l.countVisitor(&l.recent, e.item, customer, 1)
		}
		v.visitor, v.signedIn = customer, true
		x.customers[customer] = append(x.customers[customer], id)
	}
	return id
}

// isOfAnother reports whether the visit has a different customer than the given one, if there is one.
func (v *visit) isOfAnother(customer float64) bool {
	return v.signedIn && !math.IsNaN(customer) && v.visitor != customer
}

// visitOf returns a customer's visit with the given key, or noVisit.
func (x *eventLog) visitOf(customer, key float64) int32 {
	for _, id := range x.customers[customer] {
		if x.visits[id].key == key {
			return id
		}
	}
	return noVisit
}

// countEvent adds an event to the popularity if sign is 1, and removes it if sign is -1.
func (l *Log) countEvent(e event, visitor float64, sign int32) {
	x := l.events
	if e.isSearch() {
		return
	}
	x.kindRows[e.kind] += int(sign)
	l.countVisitor(&l.recent, e.item, visitor, sign)
	x.recount = x.recount || !l.calendar.covers(e.time) && !l.addDay(e.time)
	if !x.recount {
		l.recent.grow(l.Items.Len())
		l.recent.addItem(e.item, l.calendar.weight(e.time), sign)
	}
}

// settleEvents is Log.settle for an event log.
func (l *Log) settleEvents() {
	x := l.events
	for _, id := range x.unsorted {
		v := &x.visits[id]
		slices.SortStableFunc(v.events, func(a, b event) int { return cmp.Compare(a.time, b.time) })
		v.unsorted = false
	}
	x.unsorted = nil
	sortMentions(x.byItem)
	sortMentions(x.byWord)
	if !x.recount {
		return
	}
	l.calendar, x.recount = newCalendar(x.times, x.times, false), false
	l.recent = l.popularityBefore(math.Inf(1))
}

func sortMentions(index *timeline.Index[mention]) {
	older := func(a, b mention) int { return cmp.Compare(a.second, b.second) }
	for key, from := range index.Changed {
		if all := index.Events[key]; !slices.IsSortedFunc(all[max(from-1, 0):], older) {
			first, _ := slices.BinarySearchFunc(all[:from], slices.MinFunc(all[from:], older), older)
			slices.SortStableFunc(all[first:], older)
		}
	}
	if len(index.Changed) > 0 {
		index.Settled()
	}
}

func (l *Log) popularityBefore(time float64) (p popularity) {
	p.grow(l.Items.Len())
	for visitor, e := range l.events.withItems {
		if e.time < time {
			l.countVisitor(&p, e.item, visitor, 1)
			p.addItem(e.item, l.calendar.weight(e.time), 1)
		}
	}
	return p
}

// withItems yields all events other than searches, with their visitors.
func (x *eventLog) withItems(yield func(visitor float64, e event) bool) {
	for i := range x.visits {
		for _, e := range x.visits[i].events {
			if !e.isSearch() && !yield(x.visits[i].visitor, e) {
				return
			}
		}
	}
}

func (x *eventLog) times(yield func(float64) bool) {
	for _, e := range x.withItems {
		if !yield(e.time) {
			return
		}
	}
}

// KnowsVisitor reports whether an event log has events of the session or of the customer.
func (l *Log) KnowsVisitor(session, customer float64) bool {
	if l.events == nil {
		return l.Knows(customer)
	}
	_, known := l.events.sessions[session]
	return known || len(l.events.customers[customer]) > 0
}
