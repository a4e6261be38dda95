package predictionlog

import (
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// MaxMatchedValues is about how many values of stored lines a reader of the log holds at once.
const MaxMatchedValues = 1 << 20

// Requests returns the requests under some records, from the chunks with a prefix. It skips the
// chunks that cannot be read.
func (m *Matcher) Requests(l Log, prefix string, wanted func(record Key) bool) map[Key][]Request {
	all := map[Key][]Request{}
	for _, p := range l.Periods(prefix) {
		release := m.releaseOf(l, p)
		if release.Problem() == schemas.Totals {
			continue // such forecasts belong to no row
		}
		_ = l.Each(p.Prefix(), func(h *Header, e *Entry) {
			if wanted(e.Record) {
				all[e.Record] = append(all[e.Record], m.Request(release, h, e))
			}
		})
	}
	return all
}

// releaseOf returns the schema of a period's release, or nil if it is lost.
func (m *Matcher) releaseOf(l Log, p Period) *schemas.Schema {
	s, known := m.releases[p.Schema]
	if !known {
		if parsed, err := l.Schema(p); err == nil {
			s = parsed
		}
		m.releases[p.Schema] = s
	}
	return s
}

// Search finds the predictions of some rows, for all models: those of the rows' records or, without
// ids, those that pair with the rows.
type Search struct {
	log     Log
	matcher *Matcher
	// logged holds the records of the log, which may be far fewer than those of the rows.
	logged map[Key]bool
	rows   map[Key][]records.Line // not matched yet
	values int                    // in rows
	found  map[Key]bool
	least  Role // of a prediction that is found

	hit         map[Key]bool // the records of `logged` that had a row
	first, last float64      // the period of those rows; infinite if one has no time
}

// NewSearch starts a search of a log. It skips the chunks that cannot be read.
func NewSearch(l Log, m *Matcher) *Search {
	s := newSearch(l, m, map[Key]bool{}, Surplus)
	_ = l.Each(ChunkPrefix, func(_ *Header, e *Entry) { s.logged[e.Record] = true })
	return s
}

func newSearch(l Log, m *Matcher, logged map[Key]bool, least Role) *Search {
	return &Search{log: l, matcher: m, logged: logged, rows: map[Key][]records.Line{},
		found: map[Key]bool{}, least: least, hit: map[Key]bool{}, first: math.Inf(1),
		last: math.Inf(-1)}
}

// InSameRecords starts a search of the other lines of the records that s has met. It finds only the
// predictions that stand for one of those lines. The lines lie within a day of the period from
// `first` to `last`, which are results of records.Layout.Time. The search is nil if there are none.
func (s *Search) InSameRecords() (others *Search, first, last float64) {
	if len(s.hit) == 0 {
		return nil, 0, 0
	}
	return newSearch(s.log, s.matcher, s.hit, Repeat), s.first, s.last
}

// Add adds a row of the table to the search.
func (s *Search) Add(row schemas.Row, aliases records.Aliases) {
	if len(s.logged) == 0 {
		return
	}
	switch record, ok := s.matcher.Of(row); {
	case !ok || !s.logged[record]:
	case s.matcher.ByKey():
		s.found[record] = true
	default:
		s.noteHit(record, row)
		s.rows[record] = append(s.rows[record],
			records.Line{Row: slices.Clone(row), Aliases: aliases})
		if s.values += len(row); s.values > MaxMatchedValues {
			s.match()
		}
	}
}

func (s *Search) noteHit(record Key, row schemas.Row) {
	s.hit[record] = true
	if at, dated := s.matcher.layout.Time(row); dated && s.matcher.Kind != records.Key {
		s.first = min(s.first, at)
		s.last = max(s.last, at)
	} else {
		s.first = math.Inf(-1)
		s.last = math.Inf(1)
	}
}

// Found returns the keys of the predictions of the rows that were added.
func (s *Search) Found() map[Key]bool {
	if len(s.rows) > 0 {
		s.match()
	}
	return s.found
}

func (s *Search) match() {
	var models []string
	for _, p := range s.log.Periods(ChunkPrefix) {
		models = append(models, p.Model)
	}
	wanted := func(record Key) bool { return s.rows[record] != nil }
	for _, model := range slices.Compact(models) {
		for record, requests := range s.matcher.Requests(s.log, ModelPrefix(model), wanted) {
			for n, partner := range s.matcher.Match(requests, s.rows[record]) {
				if partner.Role >= s.least {
					s.found[requests[n].Key] = true
				}
			}
		}
	}
	clear(s.rows)
	s.values = 0
}
