package node

import (
	"context"
	"os"
	"path/filepath"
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

// fill fills a disk until the returned function is called.
func fill(t *testing.T, dir string) (empty func()) {
	t.Helper()
	filler := filepath.Join(dir, "filler")
	f, err := os.Create(filler)
	if err != nil {
		t.Fatal(err)
	}
	for err = nil; err == nil; {
		_, err = f.Write(make([]byte, 4096))
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(filler); err != nil {
			t.Error(err)
		}
	}
}

// With a full disk a node still starts and serves predictions, and reports why it does not
// participate in rounds. It participates again once there is space.
func TestNodeStartsOnAFullDisk(t *testing.T) {
	tier.Disks.Require(t)
	p, dir := newTestFederation(t, "test"), nodetest.SmallDisk(t, 24<<20)
	counted := make(chan [32]byte, 1)
	s := p.CountingCoordinator("c1", counted)
	tune := func(c *Config, _ *Deps) {
		c.HTTP, c.Health, c.Control = "127.0.0.1:0", "127.0.0.1:0",
			true
	}
	n := p.node(dir, tune, "c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	writeJournal(t, dir, Sent{Job: "before", Update: "aa", Outcome: OutcomeCounted})
	empty := fill(t, dir)

	declined, room := make(chan string, 1), make(chan struct{})
	task := p.StatisticsTask(p.Certify("coordinator", "c1"), "c1")
	var given atomic.Int32
	s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
		if len(r.Declined) > 0 {
			declined <- r.Declined[0].Reason
			select {
			case <-room:
			case <-ctx.Done():
			}
		}
		if given.Add(1) <= 2 {
			return &choirv1.PollReply{Task: task}, nil
		}
		return fedtest.Hold(ctx, r)
	}
	n = p.node(dir, tune, "c1")
	n.server.Swap(nodetest.Model(t, "toy", 1), 1, [32]byte{})
	control := running(t, n)
	within := time.After(tier.Timeout)
	select {
	case why := <-declined:
		if why != "the node's disk is full" {
			t.Errorf("the coordinators are told %q", why)
		}
	case <-within:
		t.Fatal("the node declines nothing")
	}
	predict(t, n)
	if code, body := get(t, "http://"+n.health.listener.Addr().String()+"/readyz"); code != 503 ||
		!strings.Contains(body, "the disk is full") {
		t.Errorf("readyz: %d %s", code, body)
	}
	if status, err := control.Status(t.Context()); err != nil ||
		!strings.Contains(status.NotReady, "the disk is full") || len(status.Sent) != 1 {
		t.Errorf("status: %+v, %v", status, err)
	}
	empty()
	close(room)
	select {
	case <-counted:
	case <-within:
		t.Fatal("with room again it takes no part")
	}
	if sent := readJournal(t, dir); len(sent) != 2 || sent[0].Job != "before" {
		t.Errorf("what was sent is now %+v", sent)
	}
}
