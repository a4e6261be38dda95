package inference

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/store"
)

// BenchmarkRowsByHTTP sends batches of 100 rows as JSON lines over one connection, while the
// table's model serves 500 predictions per second. It reports the predictions' p99 latency with no
// incoming rows, at 5,000 rows per second, and at the node's maximum rate.
func BenchmarkRowsByHTTP(b *testing.B) {
	for _, name := range []string{"plain", "key", "recommender", "recommender-key"} {
		b.Run(name, func(b *testing.B) {
			f := newFeed(b, name)
			for b.Loop() {
				_, _, idle := f.phase(-1)
				_, _, paced := f.phase(5000)
				rate, cpu, full := f.phase(0)
				b.ReportMetric(idle, "p99-ms-idle")
				b.ReportMetric(paced, "p99-ms-at-5000-rows/s")
				b.ReportMetric(full, "p99-ms-at-most")
				b.ReportMetric(rate, "rows/s")
				b.ReportMetric(cpu, "cpu-µs/row")
			}
		})
	}
}

// feed generates rows for a server.
type feed struct {
	b                     *testing.B
	s                     *Server
	schema                *schemas.Schema
	address, model, asked string
	rng                   *rand.Rand
	made                  int
}

func newFeed(b *testing.B, name string) *feed {
	f := &feed{b: b, s: bareServer(b), rng: rand.New(rand.NewPCG(1, 2))}
	m, asked := purchaseModel(b)
	if name[0] == 'r' {
		var items []string
		for i := range 200 {
			items = append(items, fmt.Sprint("item", i))
		}
		m, asked = shopOf(b, 20, items...).models()["toy"].model, []byte(askCustomer+"}")
		m.Schema.Columns[0].Hashed, m.Schema.Columns[0].Max = true, 1e15
	}
	f.schema, f.model, f.asked = m.Schema, m.Name, string(asked)
	if name[len(name)-1] == 'y' {
		f.schema = withKey(m.Schema)
	}
	withTables(b, f.s, b.TempDir(), f.schema)
	file, w := io.Pipe()
	go func() {
		for f.made < tier.Size(1_000_000) {
			_, _ = w.Write(f.batch()) // the import reports errors
		}
		_ = w.Close()
	}()
	if _, err := f.s.deps.Tables.Main().Import(b.Context(), file,
		store.Source{Name: "held"}); err != nil {
		b.Fatal(err)
	}
	f.s.Swap(m, 1, [32]byte{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	server := &http.Server{Handler: f.s.handler()}
	go func() { _ = server.Serve(l) }()
	b.Cleanup(func() { _ = server.Close() })
	f.address = l.Addr().String()
	return f
}

// batch returns 100 new rows.
func (f *feed) batch() (b []byte) {
	for range 100 {
		f.made++
		b = append(b, '{')
		for _, c := range f.schema.Columns {
			switch {
			case c.Kind == schemas.Sequence:
			case c.Kind == schemas.Key, c.Kind == schemas.Time:
				b = fmt.Appendf(b, "%q:%d,", c.Name, 1_700_000_000+f.made)
			case len(c.Categories) > 0:
				b = fmt.Appendf(b, "%q:%q,", c.Name, c.Categories[f.rng.IntN(len(c.Categories))])
			case c.Kind == schemas.Boolean:
				b = fmt.Appendf(b, "%q:%v,", c.Name, f.rng.IntN(2) == 0)
			case c.Kind == schemas.ID:
				b = fmt.Appendf(b, "%q:%d,", c.Name, 1+f.rng.IntN(50_000))
			default:
				b = fmt.Appendf(b, "%q:%.2f,", c.Name, c.Min+f.rng.Float64()*(c.Max-c.Min)*.9)
			}
		}
		b = append(b[:len(b)-1], "}\n"...)
	}
	return b
}

// phase sends rows at the given rate. A rate of 0 means as fast as possible, and a negative rate
// means no rows. It returns the rows per second, this process's CPU time per row in microseconds,
// and the predictions' p99 latency in milliseconds.
func (f *feed) phase(rate float64) (rows, cpu, p99 float64) {
	ctx, stop := context.WithCancel(f.b.Context())
	before, start, made := processorTime(f.b), time.Now(), f.made
	done := make(chan struct{})
	go func() {
		defer close(done)
		for rate >= 0 && ctx.Err() == nil && !f.b.Failed() {
			f.post(f.batch())
			if rate > 0 {
				due := time.Duration(float64(f.made-made) / rate * float64(time.Second))
				time.Sleep(due - time.Since(start))
			}
		}
	}()
	took := load(f.b, f.address, "/v2/models/"+f.model+"/infer", [][]byte{[]byte(f.asked)}, 4, 500,
		5*time.Second)
	stop()
	<-done
	sent, spent := float64(f.made-made), processorTime(f.b)-before
	return sent / time.Since(start).Seconds(), float64(spent.Microseconds()) / sent,
		quantile(took, .99).Seconds() * 1000
}

func (f *feed) post(batch []byte) {
	r, _ := http.NewRequest("POST", "http://"+f.address+"/v2/tables/"+f.schema.Name+"/rows",
		bytes.NewReader(batch))
	f.s.token.show(r)
	reply, err := http.DefaultClient.Do(r)
	if err != nil {
		f.b.Error(err)
		return
	}
	defer reply.Body.Close()
	if errReply, _ := io.ReadAll(reply.Body); !bytes.Contains(errReply, []byte(`"added":100,`)) {
		f.b.Errorf("%s %s", reply.Status, errReply)
	}
}
