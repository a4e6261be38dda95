package inference

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// traffic generates the rows of a shop with 50,000 items. A million rows span 100 days.
type traffic struct {
	events  bool
	rng     *rand.Rand
	popular *rand.Zipf
	items   []string
}

func newTraffic(events bool) *traffic {
	g := &traffic{events: events, rng: rand.New(rand.NewPCG(1, 1))}
	g.popular = rand.NewZipf(g.rng, 1.1, 100, 49_999)
	for i := range 50_000 {
		g.items = append(g.items, fmt.Sprintf("SKU%05d", i))
	}
	return g
}

// rows returns the rows with the given numbers. Eight rows form a session or an order.
func (g *traffic) rows(from, to int) string {
	var b strings.Builder
	for n := from; n < to; n++ {
		visit, item := n/8, g.items[int(g.popular.Uint64())*7919%len(g.items)]
		if n >= 1e6 && n%500 == 0 {
			item = fmt.Sprint("new", n)
		}
		at, customer := 1_760_000_000+69*visit, fmt.Sprint("c", visit*7919%30_000)
		switch {
		case !g.events:
			fmt.Fprintf(&b, "%d,%s,%d,%s,1\n", n, customer, at, item)
		case n%32 == 0:
			fmt.Fprintf(&b, "%d,s%d,,,,word%d\n", at, visit, g.popular.Uint64())
		case n%32 == 7:
			fmt.Fprintf(&b, "%d,s%d,%s,buy,%s,\n", at+n%8, visit, customer, item)
		default:
			fmt.Fprintf(&b, "%d,s%d,,view,%s,\n", at+n%8, visit, item)
		}
	}
	return b.String()
}

// jsonRow converts a line of CSV to the object that a shop's server would post.
func jsonRow(header, line string) string {
	cells, object := strings.Split(strings.TrimSpace(line), ","), map[string]string{}
	for i, name := range strings.Split(strings.TrimSpace(header), ",") {
		if cells[i] != "" {
			object[name] = cells[i]
		}
	}
	body, _ := json.Marshal(object)
	return string(body)
}

// BenchmarkBesideWrites measures the p99 latency of 500 requests per second over HTTP, to a table
// of a million rows. Each iteration has ten seconds without writes. It then has ten seconds with
// 100 posted rows per second and an import of 10,000 rows. Their ratio should be at most 3.
func BenchmarkBesideWrites(b *testing.B) {
	const phase, imported, posted = 10 * time.Second, 10_000, 1000
	for _, kind := range []string{"events", "baskets"} {
		b.Run(kind, func(b *testing.B) {
			g, next := newTraffic(kind == "events"), 1_000_000
			schema, header, visitor := salesSchema(g.items), salesHeader, "customer=c"
			if g.events {
				schema, header, visitor = browsingSchema(g.items), browsingHeader, "session=s"
			}
			s := trainedShop(b, schema, header, g.rows(0, next))
			s.post("unavailable", `{"set":["`+strings.Join(g.items[:2500], `","`)+`"]}`)
			var bodies [][]byte
			for range 2000 {
				bodies = append(bodies, []byte(offerRequest(fmt.Sprint(visitor, g.rng.IntN(30_000)), "")))
			}
			server := httptest.NewServer(s.handler())
			defer server.Close()
			requests := func(d time.Duration) []time.Duration {
				return load(b, server.Listener.Addr().String(), inferPath, bodies, 4, 500, d)
			}
			s.send(g.rows(next, next+1))
			next++
			runtime.GC()
			requests(time.Second) // warm up
			var quiet, busy, posts []time.Duration
			var importing time.Duration
			for b.Loop() {
				file, rows := g.rows(next, next+imported), g.rows(next+imported, next+imported+posted)
				next += imported + posted
				quiet = append(quiet, requests(phase)...)
				var wg sync.WaitGroup
				due := time.Now()
				wg.Go(func() {
					for row := range strings.Lines(rows) {
						time.Sleep(time.Until(due))
						start := time.Now()
						s.post("rows", jsonRow(header, row))
						posts, due = append(posts, time.Since(start)), due.Add(phase/posted)
					}
				})
				wg.Go(func() {
					time.Sleep(phase / 5)
					start := time.Now()
					s.importing(file, func() {})
					importing = max(importing, time.Since(start))
				})
				busy = append(busy, requests(phase)...)
				wg.Wait()
			}
			b.ReportMetric(p99Microseconds(quiet), "quiet-p99-µs")
			b.ReportMetric(p99Microseconds(busy), "busy-p99-µs")
			b.ReportMetric(p99Microseconds(busy)/p99Microseconds(quiet), "ratio")
			b.ReportMetric(float64(slices.Max(busy).Milliseconds()), "busy-max-ms")
			b.ReportMetric(p99Microseconds(posts), "post-p99-µs")
			b.ReportMetric(float64(slices.Max(posts).Milliseconds()), "post-max-ms")
			b.ReportMetric(float64(importing.Milliseconds()), "import-ms")
		})
	}
}
