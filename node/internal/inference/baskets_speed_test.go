package inference

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// busyShop has 4,000 customers and 400,000 purchases, like Online Retail. A twentieth of its items
// are unavailable. It also returns requests for a next basket and for related items.
func busyShop(b *testing.B, size int) (*basketShop, map[string][][]byte) {
	rng := rand.New(rand.NewPCG(1, 1))
	var items, soldOut []string
	for i := range size {
		items = append(items, fmt.Sprintf("SKU %05d", i))
		if i%20 == 0 {
			soldOut = append(soldOut, items[i])
		}
	}
	popular := rand.NewZipf(rng, 1.1, 100, uint64(size-1))
	item := func() string { return items[int(popular.Uint64())*7919%size] }
	regulars := rand.NewZipf(rng, 1.1, 50, 3999)
	var sales strings.Builder
	for order := range 20_000 {
		customer := regulars.Uint64()
		for line := range 20 {
			fmt.Fprintf(&sales, "%d,c%d,%d,%s,1\n", 20*order+line, customer, 1_740_000_000+1500*order,
				item())
		}
	}
	s := basketShopOf(b, items, sales.String())
	s.post("unavailable", `{"set":["`+strings.Join(soldOut, `","`)+`"]}`)
	requests := map[string][][]byte{}
	for range 500 {
		for kind, value := range map[string]string{"customer": fmt.Sprint("c", regulars.Uint64()),
			"history": item() + " " + item() + " " + item()} {
			requests[kind] = append(requests[kind], []byte(offerRequest(kind+"="+value, "")))
		}
	}
	return s, requests
}

// BenchmarkBaskets measures a basket recommender's handler alone, and its p99 latency over HTTP
// at 500 requests per second. It takes turns with a table model on the same server, for one second
// per iteration, and reports the ratio of the two latencies.
func BenchmarkBaskets(b *testing.B) {
	for _, size := range []int{3700, 50_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s, requests := busyShop(b, size)
			table, row := purchaseModel(b)
			s.Swap(table, 1, [32]byte{})
			h := s.handler()
			server := httptest.NewServer(h)
			defer server.Close()
			second := func(b *testing.B, path string, bodies ...[]byte) []time.Duration {
				return load(b, server.Listener.Addr().String(), path, bodies, 4, 500, time.Second)
			}
			for _, kind := range []string{"customer", "history"} {
				bodies := requests[kind]
				b.Run("handler/"+kind, func(b *testing.B) {
					b.ReportAllocs()
					before := processorTime(b)
					for i := 0; b.Loop(); i++ {
						r, _ := http.NewRequest("POST", "http://localhost"+inferPath,
							bytes.NewReader(bodies[i%len(bodies)]))
						h.ServeHTTP(&discard{header: http.Header{}}, r)
					}
					b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(b.N), "cpu-µs/op")
				})
				b.Run("p99/"+kind, func(b *testing.B) {
					second(b, inferPath, bodies...) // warm up
					runtime.GC()
					var baskets, tables []time.Duration
					for b.Loop() {
						baskets = append(baskets, second(b, inferPath, bodies...)...)
						tables = append(tables, second(b, "/v2/models/purchase/infer", row)...)
					}
					b.ReportMetric(p99Microseconds(baskets), "p99-µs")
					b.ReportMetric(p99Microseconds(tables), "table-p99-µs")
					b.ReportMetric(p99Microseconds(baskets)/p99Microseconds(tables), "ratio")
				})
			}
		})
	}
}

func p99Microseconds(took []time.Duration) float64 {
	slices.Sort(took)
	return float64(quantile(took, .99).Microseconds())
}
