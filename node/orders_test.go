package node

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// orderDesk is a mock coordinator that serves the proof of one order and stores confirmations.
type orderDesk struct {
	choirv1.UnimplementedOrdersServer

	mu        sync.Mutex // guards the fields below
	proof     []byte     // if nil, the coordinator withholds the order
	calls     int
	confirmed []audit.Confirmation
}

var oneOrder = &choirv1.OrderNews{Count: 1, Last: 1, Unanswered: []uint64{1}}

func (d *orderDesk) Sync(
	_ context.Context, req *choirv1.SyncOrdersRequest,
) (*choirv1.SyncOrdersReply, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls++
	for _, b := range req.Confirmations {
		c, _ := audit.DecodeConfirmation(b)
		d.confirmed = append(d.confirmed, c)
	}
	reply := &choirv1.SyncOrdersReply{News: oneOrder}
	if d.proof != nil && len(req.Known) == 0 {
		reply.Orders = []*choirv1.ProvenOrder{{Proof: d.proof}}
	}
	return reply, nil
}

func (d *orderDesk) seen() (calls int, confirmed []audit.Confirmation) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls, slices.Clone(d.confirmed)
}

// recallScene is a node that serves release 1 of the model "toy", together with its three
// coordinators.
type recallScene struct {
	*testFederation
	*fedtest.Publisher
	n     *Node
	rel   *audit.Released
	desks map[string]*orderDesk
}

func newRecallScene(t *testing.T) *recallScene {
	s := &recallScene{testFederation: newTestFederation(t, "test"), Publisher: fedtest.NewPublisher(),
		desks: map[string]*orderDesk{}}
	for _, name := range []string{"c1", "c2", "c3"} {
		one := s.Service()
		s.desks[name] = &orderDesk{}
		one.Orders = s.desks[name]
		s.Coordinators[name] = s.Coordinator(name, one)
	}
	s.rel = s.Add(t, nodetest.Model(t, "toy", 1), 1)
	s.n = s.follower(s.Publisher, t.TempDir(), "c1", "c2", "c3")
	// The node has the release from an earlier run, and has not seen any log head.
	id := s.rel.Variants[0].Blob
	nodetest.WriteFile(t, releaseFile(s.n),
		slices.Concat(binary.BigEndian.AppendUint64(nil, 1), id[:], s.Blobs[string(id[:])]))
	s.n.releases.LoadSaved()
	serves(t, s.n, nodetest.Model(t, "toy", 1), 1)
	return s
}

func (s *recallScene) recallBy(name string, who *seal.Credential) *audit.Order {
	o := &audit.Order{Cluster: "test", Number: 1, Action: audit.OrderRecall, Reason: "why",
		Model:   "toy",
		Version: 1, Job: s.rel.Job, Blobs: s.rel.Blobs(), By: name, TimeMS: time.Now().UnixMilli()}
	o.Sign(who)
	return o
}

func (s *recallScene) recall() *audit.Order {
	return s.recallBy("olga", s.Certify(seal.RoleOfficer, "olga"))
}

// hearFor lets the node follow orders for d, while poll replies announce an order.
func (s *recallScene) hearFor(d time.Duration) {
	defer s.n.releases.Start(s.T.Context())()
	defer s.n.followOrders(s.T.Context())()
	for range d / (30 * time.Second) {
		s.n.orders.Notify(oneOrder)
		time.Sleep(30 * time.Second)
	}
}

// Neither one coordinator nor a majority of them can forge an order.
func TestForgedOrdersAreRefused(t *testing.T) {
	t.Parallel()
	for name, lie := range map[string]func(s *recallScene) audit.Proof{
		"one coordinator signed the head": func(s *recallScene) audit.Proof {
			return s.Prove(s.recall(),
				"c1")
		},
		"it is not in the log": func(s *recallScene) audit.Proof {
			p := s.Prove(s.rel)
			p.Record = audit.Encode(s.recall())
			return p
		},
		"genuine":        func(s *recallScene) audit.Proof { return s.Prove(s.recall()) },
		"another record": func(s *recallScene) audit.Proof { return s.Prove(s.rel) },
		"by a coordinator": func(s *recallScene) audit.Proof {
			return s.Prove(s.recallBy("c1", s.Coordinators["c1"]))
		},
		"by an auditor": func(s *recallScene) audit.Proof {
			return s.Prove(s.recallBy("al", s.Certify(seal.RoleAuditor, "al")))
		},
		"by an officer whom only polls name": func(s *recallScene) audit.Proof {
			foreign := newTestFederation(s.T, "test").Certify(seal.RoleOfficer, "olga")
			print := seal.KeyFingerprint(fedtest.Public(foreign.Key))
			s.n.officers.Update([][]byte{print[:]})
			return s.Prove(s.recallBy("olga", foreign))
		},
		"changed after signing": func(s *recallScene) audit.Proof {
			o := s.recall()
			o.Reason = "other"
			return s.Prove(o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRecallScene(t)
				s.desks["c1"].proof = lie(s).Encode()
				s.hearFor(5 * time.Minute)
				calls, confirmed := s.desks["c1"].seen()
				if obeyed := len(s.n.server.InUse()) == 0; calls == 0 || calls > 12 ||
					obeyed != (name == "genuine") || obeyed != (confirmed != nil) {
					t.Errorf("%d calls, confirmations %v", calls, confirmed)
				}
			})
		})
	}
}

// The node bypasses a coordinator that withholds an order or drops the confirmation. The recalled
// model cannot come back, either from its old file or as a release with a different number.
func TestRecallPassesAByzantineNodeAndLasts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newRecallScene(t)
		n, o := s.n, s.recall()
		again, next := s.Add(t, nodetest.Model(t, "toy", 1), 2), s.Add(t, nodetest.Model(t, "toy", 2), 3)
		s.History = []audit.Record{o, again, next}
		s.desks["c2"].proof = s.Prove(o).Encode()
		saved, _ := os.ReadFile(releaseFile(n))
		name := hex.EncodeToString(o.Blobs[0][:])
		copies := []string{"release-746f79.int8.choir", "release-746f79.choir.new",
			"transfers/release-746f79/" + name, "transfers/task/" + name,
			"kept/6f74686572/candidates/" + name, "kept/6a6f62/training/aa",
			"carry/personal-6a6f62", "carry/personal-previous-6a6f62"}
		others := []string{"kept/6f74686572/training/aa", "carry/personal-6f74686572"}
		write := func(names ...string) {
			for _, name := range names {
				path := filepath.Join(n.cfg.Dir, name)
				_ = os.MkdirAll(filepath.Dir(path), 0o700)
				if os.WriteFile(path, saved, 0o600) != nil {
					t.Fatal(path)
				}
			}
		}
		write(slices.Concat(copies, others)...)
		s.hearFor(time.Minute)
		for _, name := range slices.Concat(copies, others, []string{"release-746f79.choir"}) {
			if _, err := os.Stat(filepath.Join(n.cfg.Dir, name)); (err == nil) != slices.Contains(others,
				name) {
				t.Errorf("%s: %v", name, err)
			}
		}
		told, orders := 0, audit.Orders{}.With(o, 0, []string{"node-01"})
		for _, d := range s.desks {
			_, confirmed := d.seen()
			fresh, _ := orders.Sift(confirmed, func(string) []byte { return n.id.Public() })
			told += len(fresh)
		}
		if len(n.server.InUse()) > 0 || told < 2 {
			t.Errorf("serves %v; %d coordinators have its confirmation", n.server.InUse(), told)
		}

		_ = n.Close()
		write("release-746f79.choir")
		n = s.follower(s.Publisher, n.cfg.Dir, "c1")
		n.releases.FinishRecalls()
		n.releases.LoadSaved()
		s.Releases["toy"] = again
		if !n.releases.Apply(t.Context(), fedtest.Ref("toy", 2)) {
			t.Errorf("release 2 is not refused for good: %s", s.Log)
		}
		if _, err := os.Stat(releaseFile(n)); err == nil || len(n.server.InUse()) > 0 {
			t.Errorf("serves %v; its file: %v", n.server.InUse(), err)
		}
		s.Releases["toy"] = next
		n.releases.Apply(t.Context(), fedtest.Ref("toy", 3))
		serves(t, n, nodetest.Model(t, "toy", 2), 3)
	})
}

// A recall does not wait for the download of another release.
func TestRecallInterruptsADownload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newRecallScene(t)
		slow := s.Service()
		s.History = []audit.Record{s.recall(), s.Add(t, nodetest.Model(t, "toy", 2), 2)}
		slow.Orders = &orderDesk{proof: s.Prove(s.History[0]).Encode()}
		slow.OnBlob = func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		s.Serve("slow", s.Coordinators["c1"], s.Root, slow)
		s.n.client.PreferAdvised([]*choirv1.UploadAddress{{Address: "slow"}})
		defer s.n.releases.Start(t.Context())()
		defer s.n.followOrders(t.Context())()
		s.n.releases.HandlePollReply(nil, &choirv1.PollReply{Releases: []*choirv1.ReleaseRef{fedtest.Ref("toy", 2)}})
		synctest.Wait()
		s.n.orders.Notify(oneOrder)
		synctest.Wait()
		if _, confirmed := slow.Orders.(*orderDesk).seen(); len(confirmed) != 1 ||
			len(s.n.server.InUse()) > 0 {
			t.Errorf("confirmed %v, serves %v", confirmed, s.n.server.InUse())
		}
	})
}
