package federation

import (
	"context"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/overview"
	"choir.example/internal/testutil/memdir"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/internal/fixture"
)

// start starts a federation that stops at the end of the test.
func start(t *testing.T, cfg FederationConfig) *Federation {
	t.Helper()
	cfg.Dir, cfg.Cluster, cfg.Log = memdir.New(t), "test", fixture.Log(t)
	if cfg.Network == nil {
		cfg.Network = NewNetwork()
	}
	f, err := Start(testseed.Context(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

func TestNoCertificateOfAFreshFederationEndsSoon(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, parts := fixture.Parts(t, 1, 0)
	f := start(t, FederationConfig{Coordinators: 1, Schema: schema, Parts: parts})
	o, err := choirv1.NewMonitoringClient(&failoverConn{f}).GetOverview(fixture.Context(t),
		&choirv1.OverviewRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range o.Concerns {
		if c.Kind == overview.Certificate {
			t.Error(c.Text)
		}
	}
}

// runJob submits a job and fails the test unless it finishes.
func runJob(t *testing.T, f *Federation, spec *choirv1.JobSpec) *choirv1.JobStatus {
	t.Helper()
	ctx := fixture.Context(t)
	submit := func(ctx context.Context) error {
		_, err := f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec})
		return err
	}
	if err := f.Retry(ctx, submit); err != nil {
		t.Fatal(err)
	}
	s, err := f.WaitJob(ctx, spec.Name, nil)
	if err != nil {
		t.Fatal(err)
	}
	if s.State != "finished" {
		t.Fatalf("job %s is %s: %s", s.Name, s.State, s.Reason)
	}
	return s
}

// A killed coordinator counts towards the majority again after a restart. The test kills a second
// coordinator, so that rounds cannot close without the restarted one.
func TestCoordinatorComesBack(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	schema, parts := fixture.Parts(t, 3, 0)
	f := start(t, FederationConfig{Coordinators: 3, Schema: schema, Parts: parts})
	spec := PurchaseJob(schema, len(parts), 1, 0)
	spec.StudentRows, spec.StudentEpochs, spec.GateStudentPpm = 64, 1, 1_000_000
	f.Kill("c1")
	f.Kill("c1") // a second kill has no effect
	first := runJob(t, f, spec)
	if err := f.Restart("c1"); err != nil {
		t.Fatal(err)
	}
	if err := f.Restart("c1"); err == nil {
		t.Error("a coordinator that lives was started again")
	}
	f.Kill("c2")
	spec.Name = "again"
	second := runJob(t, f, spec)
	if len(first.Rounds) == 0 || len(first.Rounds) != len(second.Rounds) {
		t.Errorf("%d rounds, then %d", len(first.Rounds), len(second.Rounds))
	}
}

// The memory of a killed coordinator can be freed once its goroutines have ended.
func TestKilledCoordinatorIsForgotten(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, parts := fixture.Parts(t, 1, 0)
	f := start(t, FederationConfig{Coordinators: 3, Schema: schema, Parts: parts})
	dropped := make(chan string, 1)
	f.mu.Lock()
	runtime.AddCleanup(f.running["c2"].c, func(name string) { dropped <- name }, "c2")
	f.mu.Unlock()
	f.Kill("c2")
	// The last gossip goroutines exit within seconds.
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	end := time.After(tier.Timeout)
	for {
		select {
		case <-dropped:
			if err := f.Restart("c2"); err != nil {
				t.Error(err)
			}
			return
		case <-tick.C:
			runtime.GC()
		case <-end:
			t.Fatal("the memory of a killed coordinator is still held after 30 s")
		}
	}
}

func TestStartWithoutNodesWaitsForTheFounding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // let the gossip timers expire (in virtual time)
		f := start(t, FederationConfig{Coordinators: 1, Network: NewMemoryNetwork()})
		_, err := f.Operator().ListCertificates(t.Context(), &choirv1.ListCertificatesRequest{})
		if err != nil {
			t.Error(err)
		}
	})
}

// A federation that fails to start leaves no goroutines and no open ports.
func TestStartFails(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, parts := fixture.Parts(t, 2, 0)
	dir := t.TempDir()
	start := func(dir string, parts []datasets.Parts) error {
		f, err := Start(testseed.Context(t), FederationConfig{
			Dir: dir, Cluster: "test", Coordinators: 3, Schema: schema, Parts: parts, Network: NewNetwork(),
			Log: fixture.Log(t),
		})
		if err == nil {
			_ = f.Close()
		}
		return err
	}
	if err := os.WriteFile(dir+"/c2", nil, 0o600); err != nil {
		// This file blocks the directory that the second coordinator needs.
		t.Fatal(err)
	}
	if err := start(dir, parts); err == nil || !strings.Contains(err.Error(), "c2") {
		t.Errorf("start over a file: %v", err)
	}
	parts[1].Train = append(parts[1].Train, schemas.Row{1})
	if err := start(t.TempDir(), parts); err == nil || !strings.Contains(err.Error(), "node-02") {
		t.Errorf("start with a broken row: %v", err)
	}
	if err := (&Federation{cancel: func() {}}).Restart("c9"); err == nil {
		t.Error("a coordinator that never was came back")
	}
}
