package basket

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
)

// market is a shop with a catalogue and ten rows for each item that has any. Its release lists the
// most popular items.
type market struct {
	*Recommender
	rng         *rand.Rand
	table       *schemas.Schema
	index       *catalogue.Index
	items, sold int
	visitors    int
}

func sku(n int) string { return fmt.Sprintf("SKU%09d", n) }

// skewed returns a number below n. Low ones are more likely.
func (m *market) skewed(n int) int { return int(float64(n) * math.Pow(m.rng.Float64(), 2)) }

func (m *market) schema(b *testing.B, events bool, items int) *schemas.Schema {
	s := purchaseSchema(b, 2)
	if events {
		s = eventSchema(b, 2)
	}
	label := s.LabelColumn()
	label.Categories, label.Max = nil, float64(items)
	for n := range items {
		label.Categories = append(label.Categories, sku(n))
	}
	return s
}

// put lists an item. One in ten is unavailable, and so are the 2 % that sell best.
func (m *market) put(n int) {
	m.index.Put(catalogue.Item{ID: sku(n), Unavailable: n < m.sold/50 || m.rng.IntN(10) == 0,
		Title: fmt.Sprintf("brand%d style%d colour%d kind%d %d", m.skewed(1000), m.skewed(20_000),
			m.skewed(20), m.skewed(500), n),
		Attributes: map[string][]string{"category": {fmt.Sprint(m.rng.IntN(4))},
			"brand": {fmt.Sprint(m.rng.IntN(m.items / 200))}}})
}

// add stores a row. All rows together span 60 days.
func (m *market) add(visitor, item int) {
	day := 60 * float64(visitor) / float64(m.visitors)
	row := sale{customer: float64(1 + visitor), day: day, item: float64(1 + item)}.row()
	if m.Log.events != nil {
		row = action{session: float64(1 + visitor), second: day * secondsPerDay,
			item: float64(1 + item)}.row()
	}
	m.Log.Add(m.table, row, Train)
}

func liveMiB() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / (1 << 20)
}

func newMarket(b *testing.B, events bool, items, sold int) *market {
	m := &market{rng: rand.New(rand.NewPCG(1, 0)), items: items, sold: sold,
		visitors: sold * 10 / 8}
	m.table = m.schema(b, events, sold)
	release := m.schema(b, events, min(sold, MaxItems-1))
	heap, start := liveMiB(), time.Now()
	report := func(step string) {
		elapsed, now := time.Since(start), liveMiB()
		b.Logf("%s: %.1f s, %+.0f MiB", step, elapsed.Seconds(), now-heap)
		heap, start = now, time.Now()
	}
	m.Recommender = &Recommender{Log: NewLog(release)}
	m.Log.Load(8*m.visitors, func() {
		for visitor := range m.visitors {
			item := m.skewed(sold)
			for range 8 {
				m.add(visitor, item)
				item = (item + 1 + m.rng.IntN(20)) % sold
			}
		}
	})
	m.Log.settle()
	report("log")
	m.Recommender = NewRecommender(Fit(m.Log), m.Log, allowAll)
	report("model")
	m.Tune()
	m.Validate()
	report("tuning and validation")
	m.index = catalogue.New([]string{"category", "brand"})
	for n := range items {
		m.put(n)
	}
	report(fmt.Sprintf("catalogue of %d MiB", m.index.Bytes()>>20))
	m.SetCatalogue(m.index)
	m.Settle()
	report("shelves")
	return m
}

// median reports the median time of requests. It includes the work that `before` leaves to them.
func (m *market) median(b *testing.B, before func(q *Query)) {
	var times []time.Duration
	for b.Loop() {
		visitor := float64(1 + m.rng.IntN(m.visitors))
		q := Query{Customer: visitor, Session: visitor, K: TopK}
		before(&q)
		start := time.Now()
		m.Recommend(q)
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	b.ReportMetric(float64(times[len(times)/2]), "median-ns")
}

// BenchmarkRecommend compares requests at a small and a large shop. With -v, it also logs the time
// and memory of loading them.
func BenchmarkRecommend(b *testing.B) {
	for _, kind := range []string{"events", "purchases"} {
		for _, size := range []struct{ items, sold int }{{5000, 4000}, {1_000_000, 200_000}} {
			b.Run(fmt.Sprint(kind, "/", size.items), func(b *testing.B) {
				newMarket(b, kind == "events", size.items, size.sold).benchmark(b)
			})
		}
	}
}

func (m *market) benchmark(b *testing.B) {
	p := products{index: m.index}
	brand := func() string { return fmt.Sprint(m.rng.IntN(m.items / 200)) }
	broad := p.filter(b, only("category", "1"))
	for _, c := range []struct {
		name   string
		before func(q *Query)
	}{
		{"plain", func(*Query) {}},
		{"stranger", func(q *Query) { q.Customer, q.Session = math.NaN(), math.NaN() }},
		{"narrow", func(q *Query) { q.Filter = p.filter(b, only("brand", brand())) }},
		{"broad", func(q *Query) { q.Filter = broad }},
		{"negative", func(q *Query) { q.Filter = p.filter(b, not("category", "0", "1", "2")) }},
		{"new", func(q *Query) { q.With = idsOf(m.Recommender, sku(m.items-1-m.rng.IntN(1000))) }},
		{"posted", func(q *Query) {
			m.add(m.visitors-1-m.rng.IntN(m.visitors/100), m.skewed(m.sold))
			q.Filter = broad
		}},
		{"changed", func(q *Query) {
			m.put(m.skewed(m.sold))
			q.Filter = broad
		}},
	} {
		b.Run(c.name, func(b *testing.B) { m.median(b, c.before) })
	}
}
