package inference

import (
	"slices"
	"sync"
	"time"

	"choir.example/internal/predictor"
	"choir.example/model"
)

// Asked is a sample of the rows that a model was asked about lately.
type Asked struct {
	Rows   int                // that the sample stands for
	Last   time.Time          // of the newest request
	Values []float64          // of the wanted places, row after row
	Odd    map[string]float64 // by column: the share of unknown values, or of those out of range
}

// Asked returns up to most of today's remembered rows of a release in use, evenly spaced. If there
// are fewer than least, yesterday's count too. Days are those of UTC.
func (s *Server) Asked(m *model.Model, places []int, least, most int) Asked {
	r := s.models()[m.Name]
	if r == nil || r.model != m {
		return Asked{}
	}
	now := s.deps.Now()
	since := now.UTC().Truncate(recentTime)
	a := s.recent.sample(r, now, since, places, most)
	if a.Rows < least {
		since = since.Add(-recentTime)
		a = s.recent.sample(r, now, since, places, most)
	}
	a.Odd = r.odd.shares(since)
	return a
}

// WasAsked reports whether a model has answered about columns since the last call.
func (s *Server) WasAsked(name string) bool {
	r := s.models()[name]
	if r == nil {
		return false
	}
	r.odd.mu.Lock()
	defer r.odd.mu.Unlock()
	asked := r.odd.asked
	r.odd.asked = false
	return asked
}

// sample takes the rows of all releases of a model that have the schema of one.
func (m *recentPredictions) sample(
	r *release, now, since time.Time, places []int, most int,
) (a Asked) {
	digest := r.model.Schema.Digest()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forget(now)
	alike := make([]bool, len(m.models))
	for i, k := range m.models {
		alike[i] = k.model == r.outline ||
			k.model != nil && k.model.Name == r.model.Name && k.model.Schema.Digest() == digest
	}
	each := func(do func(*remembered)) {
		for n := m.first; n < m.next && slices.Contains(alike, true); n++ {
			p := &m.ring[n%uint64(len(m.ring))]
			if alike[p.model] && p.width > 0 && !p.erased && p.at >= since.UnixNano() {
				do(p)
			}
		}
	}
	each(func(p *remembered) { a.Rows, a.Last = a.Rows+int(p.count), time.Unix(0, p.at) })
	stride, next := a.Rows/most+1, 0
	each(func(p *remembered) {
		for ; next < int(p.count); next += stride {
			row := m.values(p)[next*int(p.width):]
			for _, at := range places {
				a.Values = append(a.Values, row[at])
			}
		}
		next -= int(p.count)
	})
	return a
}

// oddValues counts the values that a model's releases have replaced, today and yesterday.
type oddValues struct {
	mu    sync.Mutex // guards the fields below
	asked bool       // see WasAsked
	days  [2]oddDay  // by the day's number modulo 2
}

type oddDay struct {
	number   int64
	rows     int
	byColumn map[string]int
}

func dayNumber(t time.Time) int64 { return max(t.Unix(), 0) / int64(recentTime/time.Second) }

// add takes a request of so many rows.
func (o *oddValues) add(at time.Time, rows int, w *predictor.Warnings) {
	number := dayNumber(at)
	o.mu.Lock()
	defer o.mu.Unlock()
	d := &o.days[number%2]
	if d.number != number || d.byColumn == nil {
		*d = oddDay{number: number, byColumn: map[string]int{}}
	}
	o.asked, d.rows = true, d.rows+rows
	w.Count(d.byColumn)
}

func (o *oddValues) shares(since time.Time) map[string]float64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	shares, rows := map[string]float64{}, 0
	for _, d := range o.days {
		if d.number >= dayNumber(since) {
			rows += d.rows
			for column, n := range d.byColumn {
				shares[column] += float64(n)
			}
		}
	}
	for column := range shares {
		shares[column] /= float64(rows)
	}
	return shares
}
