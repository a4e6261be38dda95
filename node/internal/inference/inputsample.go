package inference

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"choir.example/internal/predict/predictor"
	"choir.example/model"
)

// Asked holds a sample of the input rows from a model's recent prediction requests.
type Asked struct {
	Requests int       // number of requests that the sample was drawn from
	Rows     int       // total number of rows in those requests
	Last     time.Time // time of the newest request
	// Values holds the sampled rows one after another. Each row contains only the values at the
	// positions that were passed to Server.Asked.
	Values []float64
	Odd    map[string]float64 // fraction of unknown or out-of-range values, by column
}

// Asked returns a random sample of the input rows for which a served release made
// predictions today. The rows come from the prediction cache. If there were fewer than `minimum`
// requests today, yesterday's rows are included too. Days are in UTC.
//
// The sample has at most `limit` rows. Each row contains only the values at the positions listed in
// `places`.
func (s *Server) Asked(m *model.Model, places []int, minimum, limit int) Asked {
	r := s.models()[m.Name]
	if r == nil || r.model != m {
		return Asked{}
	}
	now := s.deps.Now()
	since := now.UTC().Truncate(maxRecentAge)
	a := s.recent.sample(r, now, since, places, limit)
	if a.Requests < minimum {
		since = since.Add(-maxRecentAge)
		a = s.recent.sample(r, now, since, places, limit)
	}
	a.Odd = r.unseen.shares(since)
	return a
}

// WasAsked reports whether the named model has served a prediction since the previous call of
// WasAsked. Requests that use the single "features" tensor instead of columns are not counted.
func (s *Server) WasAsked(name string) bool {
	r := s.models()[name]
	if r == nil {
		return false
	}
	r.unseen.mu.Lock()
	defer r.unseen.mu.Unlock()
	asked := r.unseen.hasRequests
	r.unseen.hasRequests = false
	return asked
}

// sample draws input rows from the cached predictions of release r, and of the model's other
// releases with the same schema. It takes only a few rows from each request, because all rows of a
// request may belong to one customer.
func (m *recentPredictions) sample(
	r *release, now, since time.Time, places []int, limit int,
) (a Asked) {
	m.mu.Lock()
	m.evict(now)
	models, from, to := slices.Clone(m.models), m.first, m.next
	m.mu.Unlock()
	sameSchema, digest := map[*model.Model]bool{r.outline: true}, r.model.Schema.Digest()
	for _, k := range models {
		if k.model != nil && k.model.Name == r.model.Name && !sameSchema[k.model] {
			sameSchema[k.model] = k.model.Schema.Digest() == digest
		}
	}
	each := func(do func(*predictionEntry)) {
		m.visit(from, to, func(p *predictionEntry) {
			if sameSchema[m.models[p.model].model] && p.width > 0 && !p.erased && p.at >= since.UnixNano() {
				do(p)
			}
		})
	}
	each(func(p *predictionEntry) {
		a.Requests, a.Rows, a.Last = a.Requests+1, a.Rows+int(p.count), time.Unix(0, p.at)
	})
	// Choose at random. With a fixed stride, a column that alternates between requests or between
	// the rows of a request would look constant.
	rng, left, wanted := rand.New(rand.NewPCG(1, 1)), a.Requests, limit
	each(func(p *predictionEntry) {
		left--
		if rng.IntN(left+1) >= wanted {
			return
		}
		wanted--
		values, taken := m.values(p), min(int(p.count), max(limit/a.Requests, 1))
		for i := range taken {
			from, to := i*int(p.count)/taken, (i+1)*int(p.count)/taken
			row := values[(from+rng.IntN(to-from))*int(p.width):]
			for _, at := range places {
				a.Values = append(a.Values, row[at])
			}
		}
	})
	return a
}

// visit calls `do` for each cached prediction whose sequence number is in [from, to). It releases
// the lock regularly, so that new predictions are not blocked for long.
func (m *recentPredictions) visit(from, to uint64, do func(*predictionEntry)) {
	const step = 64
	for ; from < to; from += step {
		m.mu.Lock()
		for n := max(from, m.first); n < min(from+step, to); n++ {
			do(&m.ring[n%uint64(len(m.ring))])
		}
		m.mu.Unlock()
	}
}

// unseenCounter counts the input values in prediction requests that had to be replaced because the
// model's schema does not include them. It keeps counts for today and yesterday.
type unseenCounter struct {
	mu sync.Mutex // guards the fields below
	// hasRequests is true if a request was recorded since the last call of Server.WasAsked.
	hasRequests bool
	days        [2]unseenDay // indexed by day number modulo 2
}

type unseenDay struct {
	number   int64
	rows     int
	byColumn map[string]int
}

func dayNumber(t time.Time) int64 { return max(t.Unix(), 0) / int64(maxRecentAge/time.Second) }

// add records a prediction request: its number of rows, and the number of unknown values in each
// column, which it reads from the warnings w.
func (o *unseenCounter) add(at time.Time, rows int, w *predictor.Warnings) {
	number := dayNumber(at)
	o.mu.Lock()
	defer o.mu.Unlock()
	d := &o.days[number%2]
	if d.number != number || d.byColumn == nil {
		*d = unseenDay{number: number, byColumn: map[string]int{}}
	}
	o.hasRequests, d.rows = true, d.rows+rows
	w.AddCounts(d.byColumn)
}

func (o *unseenCounter) shares(since time.Time) map[string]float64 {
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
