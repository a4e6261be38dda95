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

// visit groups the events of a session. A session in which a second customer signs in continues as
// another visit. A customer's events without a session form one visit.
type visit struct {
	key      float64 // the session, or the customer if there is none
	visitor  float64 // the customer if signedIn is true, and otherwise the session
	signedIn bool
	unsorted bool
}

// eventLog is the part of a Log that indexes an event log.
type eventLog struct {
	visits  []visit
	byVisit timeline.Lists[event]
	// sessions holds each session's current visit, and loose each customer's visit without a session.
	sessions, loose visitTable
	customers       map[float64][]int32 // all visits of each customer
	unsorted        []int32             // the visits whose events are out of order
	rows            int

	// The node's own pairs are not stored. A prediction reads them from the newest visits that mention
	// its items or words, so they are always current, and take little memory.
	byItem, byWord mentions
	wordLists      map[float64]int32 // the list in byWord for each key; list 0 is empty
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
	return &eventLog{customers: map[float64][]int32{}, kinds: map[string]uint8{},
		wordLists: map[float64]int32{}}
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
		if !v.unsorted && e.time < x.lastTime(id) {
			v.unsorted = true
			x.unsorted = append(x.unsorted, id)
		}
		x.byVisit.Add(id, e)
		x.mention(id, e)
		l.countEvent(e, v.visitor, 1)
	}
	x.rows++
	l.backlog.rows++
	if v.unsorted {
		l.backlog.longest = max(l.backlog.longest, len(x.byVisit.Of(id)))
	}
}

// lastTime returns the time of the last event in a visit's list, or -Inf if it has none.
func (x *eventLog) lastTime(visit int32) float64 {
	if events := x.byVisit.Of(visit); len(events) > 0 {
		return events[len(events)-1].time
	}
	return math.Inf(-1)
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
		if at := slices.IndexFunc(x.byVisit.Of(id), same); at >= 0 {
			x.byVisit.Delete(id, at)
			found = true
			l.countEvent(e, v.visitor, -1)
		}
	}
	if found {
		x.rows--
	}
}

// mention records that a visit has an event's item, or its term and words.
func (x *eventLog) mention(visit int32, e event) {
	m := mention{visit, secondOf(e.time)}
	if !e.isSearch() {
		x.byItem.add(e.item, m)
		return
	}
	for _, key := range x.terms.keys(-e.item) {
		if x.wordLists[key] == 0 {
			x.wordLists[key] = int32(len(x.wordLists) + 1)
		}
		x.byWord.add(x.wordLists[key], m)
	}
}

// ofWord returns the mentions of a term or word; see searchKeys.
func (x *eventLog) ofWord(key float64) []mention { return x.byWord.Of(x.wordLists[key]) }

// load is Log.Load for an event log. Meanwhile a visit shows only its last event. That suffices,
// because the first event sets `recount`, so the popularity is counted later.
func (x *eventLog) load(rows int, fill func()) {
	x.byVisit.BeginLoad(rows)
	x.byItem.BeginLoad(rows)
	x.byWord.BeginLoad(0)
	fill()
	x.byVisit.EndLoad()
	x.byItem.EndLoad()
	x.byWord.EndLoad()
}

// visitFor returns the visit that a row belongs to, and creates it if necessary. If a session has
// several customers, a row that is later than its current visit makes that row's visit current.
func (l *Log) visitFor(row schemas.Row, time float64) int32 {
	x := l.events
	session, customer := x.places.Visitor(row)
	byKey := &x.sessions
	key := session
	if math.IsNaN(session) {
		byKey = &x.loose
		key = customer
	}
	id, known := byKey.find(x.visits, key)
	if !known || x.visits[id].isOfAnother(customer) {
		later := !known || time >= x.lastTime(id)
		if known {
			id = x.visitOf(customer, key)
		}
		if !known || id == noVisit {
			id = int32(len(x.visits))
			x.visits = append(x.visits, visit{key: key, visitor: key})
		}
		if later {
			byKey.set(x.visits, id)
		}
	}
	if v := &x.visits[id]; !math.IsNaN(customer) && !v.signedIn {
		for _, e := range x.byVisit.Of(id) {
			l.countVisitor(&l.recent, e.item, v.visitor, -1)
			l.countVisitor(&l.recent, e.item, customer, 1)
		}
		v.visitor = customer
		v.signedIn = true
		x.customers[customer] = append(x.customers[customer], id)
	}
	return id
}

// isOf reports whether the visit is that of a customer, who may be NaN.
func (v *visit) isOf(customer float64) bool { return v.signedIn && v.visitor == customer }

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
		slices.SortStableFunc(x.byVisit.Of(id),
			func(a, b event) int { return cmp.Compare(a.time, b.time) })
		x.visits[id].unsorted = false
	}
	x.unsorted = nil
	x.byItem.settle()
	x.byWord.settle()
	if !x.recount {
		return
	}
	l.calendar, x.recount = newCalendar(x.times, x.times, false), false
	l.recent = l.popularityBefore(math.Inf(1))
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
		for _, e := range x.byVisit.Of(int32(i)) {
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
	_, known := l.events.sessions.find(l.events.visits, session)
	return known || len(l.events.customers[customer]) > 0
}
