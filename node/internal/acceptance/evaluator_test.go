package acceptance

import (
	"crypto/rand"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/storetest"

	"github.com/prometheus/client_golang/prometheus"
)

// Local training waits while the node works on a round.
func TestRoundsGoFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir, start := t.TempDir(), time.Now()
		server := fedtest.Must(inference.New(inference.Config{Dir: dir}, inference.Deps{
			Log: slog.New(slog.DiscardHandler), Now: time.Now, Rand: rand.Reader,
			Tables: storetest.Tables(t, dir), Metrics: inference.NewMetrics(prometheus.NewRegistry())}))
		defer server.Close()
		e := &Evaluator{Server: server, IsBusy: func() bool { return time.Since(start) < time.Minute }}
		e.Pauser(t.Context())()
		if waited := time.Since(start); waited < time.Minute {
			t.Errorf("it waited %v for a round of a minute", waited)
		}
	})
}

// The results file keeps the JSON keys that all released versions wrote. If it is damaged, only the
// results are lost.
func TestResultsFile(t *testing.T) {
	t.Parallel()
	dir, e := t.TempDir(), &Evaluator{Log: slog.New(slog.DiscardHandler)}
	file := sealedfile.In(dir, "worth", fedtest.Box(t, dir))
	err := file.Write([]byte(`{"toy":{"model":"toy","figure":"AUC","release":2,"others":0.9,` +
		`"alone":0.8,"refused":{"release":3,"reason":"worse"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	e.Open(dir, file.Box)
	const want = "toy: AUC local 0.800, federated 0.900 (release 2)"
	if all := e.Results(); len(all) != 1 || all[0].String() != want || e.Refused("toy").Release != 3 {
		t.Errorf("read %+v", all)
	}
	fedtest.FlipBit(t, file.Path)
	e.Open(dir, file.Box)
	if all := e.Results(); len(all) > 0 {
		t.Errorf("a damaged file has %v", all)
	}
}
