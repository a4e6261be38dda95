package worker

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"choir.example/node/internal/blobs"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/store"

	"github.com/prometheus/client_golang/prometheus"
)

// testFederation adds the fixtures of this package to the mock federation.
type testFederation struct{ *fedtest.Federation }

func newTestFederation(t testing.TB, cluster string) *testFederation {
	return &testFederation{fedtest.New(t, cluster)}
}

// testWorker is a worker with real collaborators, but without polls and releases.
type testWorker struct{ *Worker }

// worker returns the worker of node-01 in a directory. It sends to c1.
func (p *testFederation) worker(dir string, observe outbox.Observer) *testWorker {
	id, log, box := p.Enrolled(dir, "c1"), p.Logger(), fedtest.Box(p.T, dir)
	c := transport.New(id, transport.Options{Log: log, Dial: p.Dial, Now: time.Now})
	p.T.Cleanup(c.Close)
	trainer := &training.Trainer{Name: id.Name, Tables: storetest.Tables(p.T, dir),
		Examples:      examples.NewPool(fedtest.Must(examples.NewBudget("", 0))),
		StrategyState: fedtest.Must(training.OpenStrategyState(filepath.Join(dir, "carry"), box))}
	registry := prometheus.NewRegistry()
	w := &testWorker{&Worker{
		Trainer: trainer, Fetcher: &blobs.Fetcher{Cache: blobs.NewCache(dir, box, true)},
		Outbox: fedtest.Must(outbox.Open(dir, box, true, outbox.Deps{ID: id, Client: c,
			State: trainer.StrategyState, Metrics: outbox.NewMetrics(registry), Observe: observe,
			Log: log, Now: time.Now})),
		Sessions: masking.New(masking.Deps{}),
		Schedule: &schedule.Schedule{Now: time.Now, Fork: func() string { return "" }},
		Progress: &Progress{}, Metrics: NewMetrics(registry), Log: log, Now: time.Now, ReportUnfit: true,
	}}
	p.T.Cleanup(func() { _ = w.Close() })
	return w
}

func (w *testWorker) Store() *store.Store { return w.Trainer.Tables.Main() }

func (w *testWorker) Close() error {
	return errors.Join(w.Outbox.Close(), w.Trainer.Tables.Close())
}
