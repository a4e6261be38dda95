package inference

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// purchaseModel returns the purchase model, as wide as the demo's, and a request for one row.
func purchaseModel(t testing.TB) (m *model.Model, body []byte) {
	t.Helper()
	schema, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows[:1000]))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(schema.Features(), 32).Compile()
	if err != nil {
		t.Fatal(err)
	}
	m = &model.Model{Name: "purchase", Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
	return m, inputsOf(schema, rows[0])
}

// inputsOf returns a request for one row, with an input for each column.
func inputsOf(schema *schemas.Schema, row schemas.Row) []byte {
	b := []byte(`{"inputs":[`)
	for i, c := range schema.Columns {
		if c.Name == schema.Label {
			continue
		}
		if len(b) > 12 {
			b = append(b, ',')
		}
		kind, value := "FP64", fmt.Sprint(row[i])
		switch c.Kind {
		case schemas.Category:
			kind, value = "BYTES", fmt.Sprintf("%q", c.Categories[int(row[i])])
		case schemas.Boolean:
			kind, value = "BOOL", fmt.Sprint(row[i] == 1)
		}
		b = fmt.Appendf(b, `{"name":%q,"datatype":%q,"shape":[1],"data":[%s]}`, c.Name, kind, value)
	}
	return append(b, "]}"...)
}

// caller sends requests in rotation over its own connection. It does little work itself, so
// that the benchmark measures the server.
type caller struct {
	conn     net.Conn
	in       *bufio.Reader
	requests [][]byte
	sent     int
}

func newCaller(address, path string, bodies ...[]byte) (*caller, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c := &caller{conn: conn, in: bufio.NewReader(conn)}
	for _, body := range bodies {
		c.requests = append(c.requests, fmt.Appendf(nil,
			"POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body))
	}
	return c, nil
}

func (c *caller) ask() error {
	c.sent++
	if _, err := c.conn.Write(c.requests[c.sent%len(c.requests)]); err != nil {
		return err
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != 200 {
		return fmt.Errorf("%s: %v", resp.Status, err)
	}
	return nil
}

// load sends requests over several connections for a duration, at the given rate unless that is 0.
// It returns the latency of each request, measured from when the request was due.
func load(
	t testing.TB, address, path string, bodies [][]byte, connections int, rate float64,
	d time.Duration,
) []time.Duration {
	t.Helper()
	took := make([][]time.Duration, connections)
	var wg sync.WaitGroup
	start := time.Now()
	for i := range connections {
		c, err := newCaller(address, path, bodies[i*len(bodies)/connections:]...)
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer c.conn.Close()
			due := start.Add(time.Duration(float64(i) / max(rate, 1) * float64(time.Second)))
			for due.Sub(start) < d {
				if rate > 0 {
					time.Sleep(time.Until(due))
				}
				if err := c.ask(); err != nil {
					t.Error(err)
					return
				}
				took[i] = append(took[i], time.Since(due))
				due = time.Now()
				if rate > 0 {
					due = start.Add(time.Duration(float64(len(took[i])*connections+i) / rate * float64(time.Second)))
				}
			}
		})
	}
	wg.Wait()
	all := slices.Concat(took...)
	slices.Sort(all)
	return all
}

func quantile(sorted []time.Duration, q float64) time.Duration {
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}

// processorTime returns the CPU time that this process has used.
func processorTime(t testing.TB) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkServe requests predictions over HTTP with 16 connections. It reports requests per second
// and CPU time per request, including the client's. It then reports the p99 latency at 5,000
// requests per second.
func BenchmarkServe(b *testing.B) {
	m, body := purchaseModel(b)
	s := bareServer(b)
	s.Swap(m, 1, [32]byte{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	server := &http.Server{Handler: s.handler()}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	address, path := l.Addr().String(), "/v2/models/purchase/infer"
	for b.Loop() {
		before := processorTime(b)
		full := load(b, address, path, [][]byte{body}, 16, 0, time.Second)
		b.ReportMetric(float64(len(full)), "requests/s")
		b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(len(full)),
			"cpu-µs/request")
		half := load(b, address, path, [][]byte{body}, 16, 5000, time.Second)
		b.ReportMetric(float64(quantile(half, .99).Microseconds()), "p99-µs-at-5000/s")
	}
}

// BenchmarkPurchaseInfer measures the handler alone, for one row of the purchase model.
func BenchmarkPurchaseInfer(b *testing.B) {
	m, body := purchaseModel(b)
	s := bareServer(b)
	s.Swap(m, 1, [32]byte{})
	h := s.handler()
	b.ReportAllocs()
	for b.Loop() {
		r, _ := http.NewRequest("POST", "http://localhost/v2/models/purchase/infer",
			bytes.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := discard{http.Header{}, 0}
		h.ServeHTTP(&w, r)
		if w.code != 200 {
			b.Fatal(w.code)
		}
	}
}

// discard is a ResponseWriter that keeps only the status code.
type discard struct {
	header http.Header
	code   int
}

func (d *discard) Header() http.Header         { return d.header }
func (d *discard) Write(b []byte) (int, error) { return len(b), nil }
func (d *discard) WriteHeader(code int)        { d.code = code }

// Training yields the processor after half a millisecond. It waits for a running prediction for at
// most 4 ms, so that it makes progress under any load.
func TestTrainingWaitsForPredictions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := bareServer(t)
		pause := s.Pauser()
		took := func() time.Duration {
			start := time.Now()
			pause()
			return time.Since(start)
		}
		s.inFlight.Add(1)
		if d := took(); d != 0 {
			t.Errorf("within its slice it waits %v", d)
		}
		time.Sleep(trainingSlice)
		if d := took(); d < trainingWaits || d > trainingWaits+time.Millisecond {
			t.Errorf("with a prediction that does not end it waits %v", d)
		}
		if d := took(); d != 0 {
			t.Errorf("with no slice in between it waits %v again", d)
		}
		time.Sleep(trainingSlice)
		time.AfterFunc(time.Millisecond, func() { s.inFlight.Add(-1) })
		if d := took(); d < time.Millisecond || d > 2*time.Millisecond {
			t.Errorf("with a prediction of 1ms it waits %v", d)
		}
		time.Sleep(trainingSlice)
		if d := took(); d != 0 {
			t.Errorf("without a prediction it waits %v", d)
		}
	})
}

// While the same process trains, 99% of predictions over HTTP take less than 5 ms, and training
// makes progress. On a busy machine the limit is three times the latency without training, in the
// best of five tries.
func TestPredictionsWhileTraining(t *testing.T) {
	tier.Long.Require(t)
	m, body := purchaseModel(t)
	s := bareServer(t)
	s.Swap(m, 1, [32]byte{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: s.handler()}
	served := make(chan error)
	go func() { served <- server.Serve(l) }()
	ask := func() []time.Duration {
		return load(t, l.Addr().String(), "/v2/models/purchase/infer", [][]byte{body}, 4, 500,
			500*time.Millisecond)
	}
	for try := 1; ; try++ {
		alone := ask()
		stop := trainOn(t, m, s.Pauser())
		beside := ask()
		steps := stop()
		t.Logf("median %v, p99 %v, longest %v; without training %v, %v, %v; %d training steps",
			quantile(beside, .5), quantile(beside, .99),
			beside[len(beside)-1], quantile(alone, .5), quantile(alone, .99), alone[len(alone)-1], steps)
		if steps < 50 && tier.Limits.Enabled() {
			t.Errorf("only %d steps: training has no share left", steps)
		}
		p99, limit := quantile(beside, .99), max(5*time.Millisecond, 3*quantile(alone, .99))
		if p99 <= limit || try == 5 || !tier.Limits.Enabled() {
			tier.Limits.Within(t, "the 99th percentile", p99, limit)
			break
		}
	}
	_ = server.Close()
	<-served
}

// trainOn trains a copy of the model until stop is called. The stop function returns the number of
// steps.
func trainOn(t *testing.T, m *model.Model, pause func()) (stop func() int) {
	t.Helper()
	_, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	x, y := m.Statistics.Matrix(rows[:4000])
	trainer, err := model.NewTrainer(m.Network, 32)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	steps := make(chan int)
	go func() {
		done, _ := trainer.Train(ctx, m.Network.Initial(2), x, y,
			model.TrainConfig{Epochs: 1 << 30, Rate: .01, Pause: pause})
		steps <- done.Steps
	}()
	return func() int {
		cancel()
		return <-steps
	}
}
