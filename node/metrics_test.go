package node

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// get reads a page of the health server.
func get(t *testing.T, url string) (int, string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// secondPoll returns a channel that is closed at the second poll, which shows that the first one
// got its response.
func secondPoll(s *fedtest.Service) <-chan struct{} {
	var polls atomic.Int64
	again := make(chan struct{})
	s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
		if polls.Add(1) == 2 {
			close(again)
		}
		return fedtest.Hold(ctx, r)
	}
	return again
}

// The health server reports the node's liveness, readiness and metrics.
func TestHealthAndMetrics(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	s := fedtest.NewPublisher().Service()
	again := secondPoll(s)
	p.Coordinator("c1", s)
	var off atomic.Int64 // offset of the node's clock
	n := p.node(t.TempDir(), func(c *Config, d *Deps) {
		c.HTTP, c.Health, c.Control, d.Now = "127.0.0.1:0", "127.0.0.1:0", true,
			func() time.Time { return time.Now().Add(time.Duration(off.Load())) }
	}, "c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
	n.server.Swap(nodetest.Model(t, "toy", 1), 1, [32]byte{})
	// Once the node runs, only its own loop may use the worker.
	task := p.StatisticsTask(p.Certify("coordinator", "c1"), "c1")
	task.Job.MinimumExamples = 6
	n.worker.Do(t.Context(), task, nil)
	running(t, n)
	base := "http://" + n.health.listener.Addr().String()
	if code, body := get(t, base+"/healthz"); code != 200 {
		t.Errorf("healthz: %d %s", code, body)
	}
	<-again // the first poll got its response
	if code, body := get(t, base+"/readyz"); code != 200 {
		t.Errorf("readyz: %d %s", code, body)
	}
	predict(t, n)
	_, body := get(t, base+"/metrics")
	for _, line := range []string{
		`choir_node_predictions_total{model="toy"} 2`, `choir_node_prediction_seconds_count 1`,
		`choir_node_rows{part="train"} 5`,
		`choir_node_rows{part="validation"} 0`,
		`choir_node_tasks_total{kind="statistics",result="not_done"} 1`,
		`choir_node_sent_bytes_total 0`, `choir_node_updates_waiting 0`,
		`choir_node_certificate_expiry_timestamp_seconds `,
	} {
		if !strings.Contains(body, "\n"+line) {
			t.Errorf("no line %q in\n%s", line, body)
		}
	}
	r, _ := http.NewRequest("GET", base+"/metrics", nil)
	r.Host = "evil.example"
	if resp, err := http.DefaultClient.Do(r); err != nil || resp.StatusCode != 403 {
		t.Errorf("another host: %v, %v", resp, err)
	}
	off.Store(int64(40 * 24 * time.Hour))
	if code, body := get(t, base+"/readyz"); code != 503 ||
		!strings.Contains(body, "the certificate expired at") ||
		!strings.Contains(body, "this machine's clock reads") {
		t.Errorf("with a certificate that ended: %d %s", code, body)
	}
}

// A node is not ready while its disk is too full for the store.
func TestNodeWithoutRoomIsNotReady(t *testing.T) {
	tier.Disks.Require(t)
	p, dir := newTestFederation(t, "test"), nodetest.SmallDisk(t, 24<<20)
	s := fedtest.NewPublisher().Service()
	again := secondPoll(s)
	p.Coordinator("c1", s)
	n := p.node(dir, func(c *Config, _ *Deps) {
		c.HTTP, c.Health, c.Control = "", "127.0.0.1:0",
			true
	}, "c1")
	running(t, n)
	<-again // the first poll got its response
	ready := "http://" + n.health.listener.Addr().String() + "/readyz"
	if code, body := get(t, ready); code != 200 {
		t.Fatalf("with room: %d %s", code, body)
	}
	empty := fill(t, dir)
	if code, body := get(t, ready); code != 503 ||
		!strings.Contains(body, "the disk is full: 0 MB are free") ||
		!strings.Contains(body, "free some disk space") {
		t.Errorf("without: %d %s", code, body)
	}
	empty()
	if code, body := get(t, ready); code != 200 {
		t.Errorf("with room again: %d %s", code, body)
	}
}

// Counters exist before the first event, because Prometheus sees no increase in one that starts at
// 1.
func TestCountersBeginAtZero(t *testing.T) {
	t.Parallel()
	page := fedtest.MetricsPage(newMetrics().registry)
	for _, line := range []string{
		`choir_node_updates_total{outcome="refused"} 0`,
		`choir_node_tasks_total{kind="train",result="not_done"} 0`,
	} {
		if !strings.Contains(page, "\n"+line+"\n") {
			t.Errorf("no line %q", line)
		}
	}
}
