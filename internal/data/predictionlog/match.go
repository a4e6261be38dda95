package predictionlog

import (
	"cmp"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// maxCandidates bounds the stored lines with which a changed line is compared.
const maxCandidates = 1024

// Matcher pairs the predictions of a record with its stored lines. It starts as an import would,
// with records.Layout.Pair. It then also pairs the lines whose inputs have changed since the
// prediction, because leaving those out would hide an input that follows the outcome. It is not
// safe for concurrent use.
type Matcher struct {
	*Filing
	// Sources is true if the table has several sources. A request names none, and a number may then
	// occur in each, so the time, the customer and most inputs must agree too.
	Sources bool
	// Partial is true if the predictions may be few of their day's. A similar line is then likely
	// to be another sale.
	Partial bool

	releases    map[string]*schemas.Schema // by SchemaID
	comparisons map[*schemas.Schema]*comparison
}

// NewMatcher returns a Matcher for the rows of a table.
func NewMatcher(table *schemas.Schema, sources bool) *Matcher {
	return &Matcher{Filing: NewFiling(table), Sources: sources, releases: map[string]*schemas.Schema{},
		comparisons: map[*schemas.Schema]*comparison{}}
}

// ByKey reports whether a record is a single row, and the key of its only prediction.
func (m *Matcher) ByKey() bool { return m.Kind == records.Key && !m.Sources }

// Request is a prediction in the form in which a Matcher compares it.
type Request struct {
	Key         Key
	at          int64
	in          *comparison
	line        records.Line
	guessedTime bool // the line has the time of the stored record
}

// Request copies an entry. `release` is the schema of its inputs, or nil if that is lost.
func (m *Matcher) Request(release *schemas.Schema, h *Header, e *Entry) Request {
	c := m.comparisons[release]
	if c == nil {
		c = newComparison(m.table, release)
		m.comparisons[release] = c
	}
	return Request{Key: e.Key, at: e.At, in: c, line: c.lineOf(h, e)}
}

// Role says what a prediction is to a stored line.
type Role uint8

// The roles, from the weakest link to the strongest.
const (
	Unpaired Role = iota // no stored line is known to belong to the prediction's record
	Surplus              // the line's record has no line of its own for the prediction
	Repeat               // the line had been predicted before
	First                // the line's outcome is the prediction's
)

// Partner is the stored line of a prediction. Line is meaningless for the role Unpaired.
type Partner struct {
	Role Role
	Line int
}

// Match returns a Partner for each of one model's requests that are filed under one record.
// `stored` holds the table's lines with that record, in any source. At most one request is the
// First of a line.
func (m *Matcher) Match(requests []Request, stored []records.Line) []Partner {
	partners := make([]Partner, len(requests))
	asked := make([]int, len(requests))
	for n := range asked {
		asked[n] = n
	}
	slices.SortStableFunc(asked, func(a, b int) int { return cmp.Compare(requests[a].at, requests[b].at) })
	for _, p := range m.byDay(requests, asked, stored) {
		p.partners = partners
		p.run()
	}
	return partners
}

// byDay returns a pairing for each day of an order number, or a single one for another record.
func (m *Matcher) byDay(requests []Request, asked []int, stored []records.Line) map[int64]*pairing {
	days := map[int64]*pairing{}
	for i := range stored {
		day := m.dayOf(m.layout, stored[i].Row)
		if days[day] == nil {
			days[day] = &pairing{Matcher: m, requests: requests, stored: stored}
		}
		days[day].lines = append(days[day].lines, i)
	}
	for _, n := range asked {
		day := m.dayOf(requests[n].in.Layout, requests[n].line.Row)
		switch {
		case days[day] != nil:
		case day != records.NoDay: // the stored lines may lack their time
			day = records.NoDay
		case len(days) == 1:
			day = m.dayOf(m.layout, stored[0].Row)
		default: // the numbers start again, so only the day of the request can decide
			day = m.layout.Day(float64(requests[n].at))
		}
		if p := days[day]; p != nil {
			p.asked = append(p.asked, n)
		}
	}
	return days
}

func (m *Matcher) dayOf(l *records.Layout, row schemas.Row) int64 {
	if at, dated := l.Time(row); dated && m.Kind == records.Order {
		return l.Day(at)
	}
	return records.NoDay
}

// pairing is the state of Match for one record.
type pairing struct {
	*Matcher
	requests []Request
	stored   []records.Line
	partners []Partner
	asked    []int // the record's requests, oldest first
	lines    []int // the record's stored lines

	first     map[int]int                           // by stored line, its request with the role First
	converted map[*comparison]map[int]*records.Line // see lineIn
	byTime    map[float64][]int                     // the stored lines that have a time of day
}

func (p *pairing) run() {
	if len(p.asked) == 0 {
		return
	}
	p.first = map[int]int{}
	p.converted = map[*comparison]map[int]*records.Line{}
	p.alignTimes()
	if p.Kind == records.Day { // a sale with the very time goes before one a few minutes away
		p.pairLines(false)
	}
	p.pairLines(true)
	p.resolveRepeats()
}

// pairLines pairs the remaining requests. If `slack` is true, their times may be off.
func (p *pairing) pairLines(slack bool) {
	for _, n := range p.asked {
		p.requests[n].line.Posted = slack
	}
	p.eachRelease(p.pairAsImports)
	p.pairChanged()
	if p.Kind == records.Day && !p.Partial {
		p.eachRelease(p.pairByOtherInputs)
		p.pairByElimination()
	}
}

// alignTimes fills p.byTime. It gives a request the record's time if the request has none, or if
// the exports give only its date.
func (p *pairing) alignTimes() {
	p.byTime = map[float64][]int{}
	byDate := map[int64]int{} // any line that has only a date
	for _, i := range p.lines {
		at, dated := p.layout.Time(p.stored[i].Row)
		if day := p.layout.Day(at); dated && day == p.layout.Day(at-1) {
			p.byTime[at] = append(p.byTime[at], i)
		} else if dated {
			byDate[day] = i
		}
	}
	for _, n := range p.asked {
		r := &p.requests[n]
		at, dated := r.in.Time(r.line.Row)
		if i, found := byDate[r.in.Day(at)]; dated && found && len(p.byTime) == 0 {
			r.in.copyTime(r.line.Row, p.lineIn(r.in, i).Row)
		} else if !dated && !p.Sources {
			r.in.copyTime(r.line.Row, p.lineIn(r.in, p.lines[0]).Row)
			_, r.guessedTime = r.in.Time(r.line.Row)
		}
	}
}

// lineIn returns a stored line in the schema of a comparison.
func (p *pairing) lineIn(c *comparison, i int) *records.Line {
	if p.converted[c] == nil {
		p.converted[c] = map[int]*records.Line{}
	}
	if p.converted[c][i] == nil {
		p.converted[c][i] = &records.Line{Row: c.fromTable.Convert(p.stored[i].Row),
			Aliases: p.stored[i].Aliases}
	}
	return p.converted[c][i]
}

// eachRelease calls `do` with each release's unpaired requests, and the stored lines that are left.
func (p *pairing) eachRelease(do func(c *comparison, asked, free []int)) {
	var done []*comparison
	for _, n := range p.asked {
		c := p.requests[n].in
		if p.partners[n].Role != Unpaired || slices.Contains(done, c) {
			continue
		}
		done = append(done, c)
		do(c, slices.DeleteFunc(slices.Clone(p.asked), func(n int) bool {
			return p.requests[n].in != c || p.partners[n].Role != Unpaired
		}), slices.DeleteFunc(slices.Clone(p.lines), p.isTaken))
	}
}

func (p *pairing) isTaken(i int) bool {
	_, taken := p.first[i]
	return taken
}

func (p *pairing) take(n, i int) {
	p.partners[n] = Partner{First, i}
	p.first[i] = n
}

func (p *pairing) pairAsImports(c *comparison, asked, free []int) {
	var stored, incoming []records.Line
	for _, i := range free {
		stored = append(stored, *p.lineIn(c, i))
	}
	for _, n := range asked {
		incoming = append(incoming, p.requests[n].line)
	}
	for k, partner := range c.Pair(p.Kind, stored, incoming) {
		if partner != records.Unpaired && (p.Kind == records.Day || p.mayBe(asked[k], free[partner])) {
			p.take(asked[k], free[partner])
		}
	}
}
