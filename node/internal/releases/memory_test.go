package releases

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/platform/memory"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// wide returns a toy model of about width² parameters. With a width of 1,000 it takes 4 MB as a
// file and 9 MB in memory.
func wide(t *testing.T, name string, width int) *model.Model {
	m := nodetest.Model(t, name, 1)
	m.Network = fedtest.Must(model.MLP(m.Schema.Features(), width, width).Compile())
	m.Params = m.Network.Initial(1)
	return m
}

// startWith is like start, for a node with the given memory. A size of 48MiB leaves 11 MiB for
// models.
func (s *shop) startWith(size string, epsilon float64) *testNode {
	n := s.p.follower(s.Publisher, s.dir, "c1")
	n.Evaluator.Examples = examples.NewPool(fedtest.Must(examples.NewBudget(size, 0)))
	n.Trainer.Policy.Epsilon = epsilon
	n.LoadSaved()
	return n
}

// poll offers the node all current releases, and lets it install those that it queues.
func (s *shop) poll(t *testing.T, n *testNode) {
	reply := &choirv1.PollReply{}
	for name, rel := range s.Releases {
		reply.Releases = append(reply.Releases, fedtest.Ref(name, rel.Version))
	}
	n.HandlePollReply(n.Versions(), reply)
	for n.HasQueued() {
		n.followNext(t.Context())
	}
}

// cure checks that the node reports exactly one memory shortage, with the given prefix. It returns
// the memory size that the message recommends.
func cure(t *testing.T, n *testNode, begins string) string {
	t.Helper()
	all := n.Shortages()
	if len(all) != 1 || !strings.HasPrefix(all[0], begins) {
		t.Fatalf("the status says %q, want %q", all, begins)
	}
	_, size, _ := strings.Cut(all[0], "set memory: ")
	size, _, _ = strings.Cut(size, " ")
	fedtest.Must(memory.ParseSize(size))
	return size
}

func TestAReleaseThatDoesNotFitLeavesTheOldOne(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first, large := nodetest.Model(t, "toy", 1), wide(t, "toy", 1300)
		s := newShop(t, 0, first)
		n := s.startWith("48MiB", 0)
		id := s.Add(t, large, 2).Variants[0].Blob
		file := s.Blobs[string(id[:])]
		clear(s.Blobs) // the node must not even try to download the release
		s.poll(t, n)
		r := n.ModelReports(false)[0]
		if r.Version != 1 || r.Offered != 2 || n.Err() != nil || n.Versions()["toy"] != 2 ||
			!strings.Contains(r.Reason, "does not fit in the node's memory: it needs about") {
			t.Errorf("reports %v, trouble %v, names %v", r, n.Err(), n.Versions())
		}
		enough := cure(t, n, "does not serve release 2 of toy")
		_ = n.Close()

		s.Blobs[string(id[:])] = file
		n = s.startWith(enough, 0)
		s.poll(t, n)
		serves(t, n, large, 2)
		_ = n.Close()

		n = s.startWith("48MiB", 0)
		enough = cure(t, n, "does not serve release 2 of toy: the saved file")
		if used := n.Server.InUse(); len(used) > 0 {
			t.Errorf("after a restart with less memory it serves %v", used)
		}
		_ = n.Close()
		serves(t, s.startWith(enough, 0), large, 2)
	})
}

// One copy of the float32 variant would fit, but would leave no memory for the next release.
func TestANodeTakesTheLargestVariantThatFits(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 0, nodetest.Model(t, "toy", 1))
		whole, student, tiny := wide(t, "toy", 900), wide(t, "toy", 30), fedtest.Quantised(t)
		student.Variant, tiny.Variant = model.VariantStudent, model.VariantStudentInt8
		rel := s.Add(t, whole, 2)
		rel.Variants = append(rel.Variants, s.AddAs(t, tiny, tiny.Variant),
			s.AddAs(t, student, student.Variant))
		enough := ""
		for range 2 { // check immediately, and again after a restart
			n := s.startWith("48MiB", 0)
			s.poll(t, n)
			serves(t, n, student, 2)
			enough = cure(t, n, "serves variant student of release 2 of toy: variant float32")
			want := "serves variant student, because float32 does not fit in the node's memory: it needs " +
				"about " + enough + ", but the node has 48MiB"
			if r := n.ModelReports(false)[0]; r.Reason != want || r.Offered != 0 {
				t.Errorf("it reports %v, want %q", r, want)
			}
			n.Trainer.Policy.Epsilon = 8
			if r := n.ModelReports(false)[0]; r.Reason != "" {
				t.Errorf("with protected rows it reports %v", r)
			}
			_ = n.Close()
		}
		n := s.startWith(enough, 0)
		serves(t, n, student, 2) // even without coordinators
		s.poll(t, n)
		serves(t, n, whole, 2)
		if all := n.Shortages(); all != nil || n.ModelReports(false)[0].Reason != "" {
			t.Errorf("the status still says %q, and the report %v", all, n.ModelReports(false))
		}
	})
}

func TestModelsShareTheMemory(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	small, a, b := nodetest.Model(t, "toy", 1), wide(t, "toy", 900), wide(t, "other", 900)
	for name, free := range map[string]func(*testing.T, *shop, *testNode){
		"a smaller release": func(t *testing.T, s *shop, n *testNode) { s.release(t, n, small, 3) },
		"a recall": func(t *testing.T, s *shop, n *testNode) {
			delete(s.Releases, "toy")
			defer n.Start(t.Context())()
			fedtest.Must(n.HandleRecall(t.Context(),
				&audit.Order{Action: audit.OrderRecall, Model: "toy", Version: 2}, nil))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, 0, small)
			n := s.startWith("48MiB", 0)
			s.release(t, n, a, 2)
			s.Add(t, b, 1)
			s.poll(t, n)
			cure(t, n, "does not serve release 1 of other")
			nodetest.WantError(t, n.pool().CheckModel(6<<20, 0), "for the models that the node serves")
			free(t, s, n)
			s.poll(t, n)
			serves(t, n, b, 1)
			if all := n.Shortages(); all != nil {
				t.Errorf("after %s the status still says %q", name, all)
			}
		})
	}
}

// Because of their rows, one node keeps a small release while another installs the large one.
// Nothing that depends on their memory usage may let coordinators distinguish them.
func TestMemoryHidesProtectedRows(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	good, _ := fedtest.GoodAndBadModel(t)
	large, other := wide(t, "toy", 900), wide(t, "other", 900)
	clear(large.Params)
	told := map[int][]proto.Message{}
	for rows, keeps := range map[int]uint64{0: 2, 200: 1} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, 0, good)
			n := s.startWith("50MiB", 8)
			if rows > 0 {
				storetest.Import(t, n.Store(), store.Validation, fedtest.Members(rows))
			}
			s.release(t, n, large, 2)
			if v, _ := n.Server.Version("toy"); v != keeps {
				t.Fatalf("with %d rows it serves release %d", rows, v)
			}
			s.Add(t, other, 1)
			tell := func() {
				s.poll(t, n)
				report := &choirv1.NodeReport{Models: n.ModelReports(false)}
				if err := n.pool().CheckModel(6<<20, 0); err != nil {
					report.Trouble = err.Error()
				}
				told[rows] = append(told[rows], report, &choirv1.PollRequest{Versions: n.Versions()})
			}
			tell()
			for _, size := range []string{"50MiB", "48MiB"} {
				_ = n.Close()
				n = s.startWith(size, 8)
				tell()
			}
		})
	}
	if !slices.EqualFunc(told[0], told[200], proto.Equal) {
		t.Errorf("without rows it tells\n%v\nand with rows\n%v", told[0], told[200])
	}
}

func TestASlowDownloadHoldsUpNoTask(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s, m := newTestFederation(t, "test"), fedtest.NewPublisher(), wide(t, "toy", 900)
		id := s.Add(t, m, 1).Variants[0].Blob
		file, service, requests := s.Blobs[string(id[:])], s.Service(), 0
		service.OnBlob = func(r *choirv1.BlobRequest, to choirv1.Nodes_GetBlobServer) (err error) {
			requests++
			for part := range slices.Chunk(file[r.Offset:min(len(file), int(r.Offset)+2<<20)], 64<<10) {
				time.Sleep(time.Second)
				err = to.Send(&choirv1.BlobChunk{Total: uint64(len(file)), Offset: r.Offset, Data: part})
			}
			return err // the first stream ends early
		}
		s.Coordinators["c1"] = p.Coordinator("c1", service)
		n := p.follower(s, t.TempDir(), "c1")
		n.Evaluator.Examples = examples.NewPool(fedtest.Must(examples.NewBudget("48MiB", 0)))
		taken := make(chan bool)
		go func() { taken <- n.Apply(t.Context(), fedtest.Ref("toy", 1)) }()
		time.Sleep(10 * time.Second)
		began := time.Now()
		fedtest.Must(n.pool().Claim(t.Context(), 8<<20, nil))()
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a task waits %v", waited)
		}
		if !<-taken || requests != 2 {
			t.Fatalf("after %d requests: %s", requests, p.Log)
		}
		serves(t, n, m, 1)
	})
}
