package node

import (
	"context"
	"encoding/hex"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/model"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// follower returns a node that serves float32 models and is not running. Its roster has the
// publisher's coordinators.
func (p *testFederation) follower(s *fedtest.Publisher, dir string, addresses ...string) *Node {
	n := p.node(dir, func(c *Config, _ *Deps) { c.Variant, c.HTTP = "float32", "127.0.0.1:0" },
		addresses...)
	n.member.UpdateRoster(context.Background(), &choirv1.PollReply{Roster: fedtest.RosterOf(1,
		s.Coordinators, slices.Sorted(maps.Keys(s.Coordinators))...)})
	return n
}

// serves fails the test unless the node serves m as the given version.
func serves(t testing.TB, n *Node, m *model.Model, version uint64) {
	t.Helper()
	_, id := nodetest.Encode(t, m)
	want := inference.ModelInUse{Name: m.Name, Version: version, Variant: m.Variant,
		Digest: hex.EncodeToString(id[:])}
	if got := n.server.InUse(); !slices.Contains(got, want) ||
		n.releases.Versions()[m.Name] != version {
		t.Errorf("serves %+v, holds %v, want %+v", got, n.releases.Versions(), want)
	}
}

// shop is a node with validation rows that has installed a release.
type shop struct {
	*fedtest.Publisher
	p        *testFederation
	dir      string
	canaries []*choirv1.ReleaseRef // canaries that the offer method announces
}

func newShop(t *testing.T, rows int, first *model.Model) *shop {
	t.Helper()
	s := &shop{Publisher: fedtest.NewPublisher(), p: newTestFederation(t, "test"), dir: t.TempDir()}
	s.Open(s.p.Federation, "c1")
	n := s.start()
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if rows > 0 {
		storetest.Import(t, n.Store(), store.Validation, fedtest.Members(rows))
	}
	s.release(t, n, first, 1)
	serves(t, n, first, 1)
	_ = n.Close()
	return s
}

// start starts the node and runs it up to its first poll.
func (s *shop) start() *Node {
	n := s.p.follower(s.Publisher, s.dir, "c1")

	n.releases.LoadSaved()
	return n
}

// release publishes a model and notifies the node.
func (s *shop) release(t *testing.T, n *Node, m *model.Model, version uint64) {
	t.Helper()
	s.Add(t, m, version)
	if !n.releases.Apply(t.Context(), fedtest.Ref("toy", version)) {
		t.Errorf("release %d is fetched again: %s", version, s.p.Log)
	}
}

// offer notifies a node of a release and lets it try to install that release. It needs virtual
// time.
func (s *shop) offer(t *testing.T, n *Node, version uint64) {
	n.releases.HandlePollReply(nil, &choirv1.PollReply{Releases: []*choirv1.ReleaseRef{fedtest.Ref("toy",
		version)},
		Canaries: s.canaries})
	defer n.releases.Start(t.Context())()
	synctest.Wait()
}

// A node that cannot install a release keeps serving the old one, and is not ready until the offer
// is withdrawn.
func TestNotReadyWithoutReleases(t *testing.T) {
	t.Parallel()
	good, _ := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 0, good)
		n := s.start()
		fedtest.Must(n.client.Poll(t.Context(), &choirv1.PollRequest{}))
		for range 2 {
			if err := n.ready(); err != nil {
				t.Errorf("before a second failure: %v", err)
			}
			s.offer(t, n, 2) // no coordinator can prove release 2
			stop := n.releases.Start(t.Context())
			time.Sleep(time.Minute) // after this, polls request the release again
			stop()
		}
		nodetest.WantError(t, n.ready(), "cannot install releases: release 2 of toy")
		serves(t, n, good, 1)
		n.handlePollReply(t.Context(), n.pollRequest(nil), &choirv1.PollReply{})
		if n.ready() != nil {
			t.Error(n.ready())
		}
	})
}

func afterPrivateJob(w *training.Trainer) {
	err := w.Ledger.Change(func(p *budget.Snapshot) error {
		p.Jobs = map[string]budget.JobAccount{"old": {Model: "other"}}
		return nil
	})
	if err != nil {
		panic(err)
	}
}

// After a private job, even for another model, nodes with different rows send identical polls.
func TestPollHidesRowsAfterAnyPrivateJob(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	var polls []*choirv1.PollRequest
	for _, rows := range []int{0, 200} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			s.Add(t, bad, 2)
			n := s.start()
			defer n.Close()
			afterPrivateJob(n.trainer)
			s.canaries = []*choirv1.ReleaseRef{{Model: "toy", Version: 2}}
			s.offer(t, n, 2)
			polls = append(polls, n.pollRequest(nil))
		})
	}
	if !proto.Equal(polls[0], polls[1]) {
		t.Errorf("%v\n%v", polls[0], polls[1])
	}
}

// releaseFile returns where a node saves the release of the model toy.
func releaseFile(n *Node) string { return filepath.Join(n.cfg.Dir, "release-746f79.choir") }
