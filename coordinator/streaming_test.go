package coordinator

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/rounds"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/kernel"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// streamed is round 1 at a coordinator that lacks the memory for a whole payload or a second sum,
// as with a large model.
type streamed struct {
	*testFederation
	nodes     []*testNode
	clients   map[*testNode]choirv1.NodesClient // already connected
	tasks     []*choirv1.Task
	shape     fedavg.Shape
	collector *rounds.Collector
	verified  atomic.Pointer[func(node string)] // called before an update is added to the sum
}

func startStreamed(t *testing.T, nodes int, s fedavg.Settings) *streamed {
	f := &streamed{testFederation: startFederation(t, 1, func(c *Config, _ *Deps) {
		c.BatchUpdates, c.BatchDelay = 64, 10*time.Second
	})}
	m := f.member("c1")
	m.rounds.Config.Spooled = func(_ string, _ *state.Round, node string) {
		if call := f.verified.Load(); call != nil {
			(*call)(node)
		}
	}
	m.rounds.SetMemory(1)
	var names []string
	for i := range nodes {
		names = append(names, fmt.Sprintf("n%02d", i))
	}
	f.nodes = f.enrol(names...)
	for _, n := range f.nodes {
		n.speaks = protocol.Current
	}
	spec := testJob(t, 1)
	var err error
	if spec.Algorithm, err = jobspec.Encode(&s); err != nil {
		t.Fatal(err)
	}
	spec.Protocol, spec.DurationMs = protocol.V3, 600_000
	f.submit(spec)
	f.statistics(f.nodes)
	f.tasks = f.testFederation.tasks(f.nodes)
	f.clients = map[*testNode]choirv1.NodesClient{}
	for _, n := range f.nodes {
		f.clients[n] = n.at("c1")
		_, _ = uploadTo(f.ctx(), f.clients[n], &choirv1.UploadHeader{}, nil)
	}
	j := m.replica.State().Jobs["job"]
	if f.shape, err = m.rounds.Shape(j, j.Find(1, 1)); err != nil {
		t.Fatal(err)
	}
	f.collector = m.rounds.Collector(attempt.Of(f.tasks[0].Key), updatecodec.Plain(f.shape), false)
	return f
}

// update returns a node's update in the job's format, with coordinates of at most top.
func (f *streamed) update(i int, top int32) *attack {
	a := newAttack(f.nodes[i], f.tasks[i])
	p := a.payload
	for k := range p.Vectors[0] {
		p.Vectors[0][k] = int32((k*7919+i)%3-1) * top
	}
	if plan := f.shape.Tiles; plan != nil {
		delta := make([]float32, plan.Len())
		kernel.FromFixed(delta, p.Vectors[0], 0x1p-21)
		var err error
		if p.Tiles, err = plan.Round(0, tiles.Vector{Values: delta}, tiles.Rounding{}); err != nil {
			f.t.Fatal(err)
		}
		p.Vectors = nil
	}
	p.Sparse, p.Bits, p.Coded = f.shape.Sparse, f.shape.Bits, f.shape.Coded
	p.Scalars = make([]int64, f.shape.Scalars)
	if f.shape.Ballots > 0 {
		p.Scalars[len(p.Scalars)-16] = 1
	}
	return a
}

// together sends updates so that they wait in one batch, calls the meanwhile function, and returns
// the uploads' errors.
func (f *streamed) together(meanwhile func(), updates ...*attack) []error {
	f.collector.BeginUpload()
	errs := make([]error, len(updates))
	var wg sync.WaitGroup
	for i, a := range updates {
		wg.Go(func() { _, errs[i] = uploadTo(f.ctx(), f.clients[a.n], a.header, a.envelope) })
	}
	f.eventually("all wait", func() bool { return f.collector.Pending() == len(updates) })
	meanwhile()
	f.collector.EndUpload()
	wg.Wait()
	return errs
}

// closesWith checks that the round closes with the sum of the given updates.
func (f *streamed) closesWith(updates []*attack) {
	f.t.Helper()
	want := fedavg.NewSum(f.shape)
	for _, a := range updates {
		if err := want.Add(&a.payload.Update); err != nil {
			f.t.Fatal(err)
		}
	}
	s := f.wait("c1", "the end", func(s *state.State) bool { return s.Jobs["job"].Find(1, 1).Over() })
	if r := s.Jobs["job"].Find(1, 1); r.Sum != fedavg.DigestOf(want.Encode()) {
		f.t.Fatalf("the round is %s with another sum, of %d updates: %s", r.Phase, r.Count, r.Reason)
	}
	f.spoolEmpty("c1")
}

// lastByteFaults corrupt an update in ways that are detectable only at its very end.
var lastByteFaults = map[string]func(*testing.T, *attack){
	"is outside ±": func(t *testing.T, a *attack) {
		v := a.payload.Vectors[0]
		v[len(v)-1] = fedavg.MaxQ + 1
		a.pack(t)
	},
	"norm exceeds the clip norm": func(t *testing.T, a *attack) {
		v := a.payload.Vectors[0]
		v[len(v)-1] = fedavg.MaxQ
		a.pack(t)
	},
	"signature is invalid": func(t *testing.T, a *attack) {
		a.key = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		a.pack(t)
	},
	"decode update": func(t *testing.T, a *attack) {
		payload := a.payload.Encode()
		envelope, digest, err := seal.SealUpdate(payload[:len(payload)-1], a.key, a.to)
		if err != nil {
			t.Fatal(err)
		}
		a.put(envelope, digest)
	},
	"failed authentication": func(t *testing.T, a *attack) {
		a.pack(t)
		a.envelope[len(a.envelope)-1] ^= 1
	},
}

// Some updates fail at their last byte while another waits for its batch, and some are corrupted on
// disk while that batch is summed. The round's sum contains exactly the valid updates, in whichever
// format their batches were stored.
func TestFailureAtTheLastByte(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for name, c := range map[string]fedavg.Compression{"dense": {}, "sparse": {Sparse: true},
		"packed": {Bits: 5}, "coded": {Codec: fedavg.CodecAdaptive}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := fedavg.Settings{Architecture: model.Architecture{Name: "mlp", Hidden: []int{256, 300}},
					Compression: c}
				if c.Bits == 0 { // on a coarse grid, one coordinate alone cannot exceed the clip norm
					s.Privacy.Clip = 3
				}
				f := startStreamed(t, 6, s)
				var good []*attack
				for i := range f.nodes {
					good = append(good, f.update(i, 3))
					good[i].pack(t)
				}
				errs := f.together(func() {
					for text, spoil := range lastByteFaults {
						if text == "norm exceeds the clip norm" && f.shape.ClipSquared == 0 {
							continue
						}
						a := f.update(1, 3)
						spoil(t, a)
						f.refused(t, a.send(f.ctx()), codes.InvalidArgument, text)
					}
				}, good[0])
				for _, cut := range []bool{false, true} {
					f.verified.Store(new(func(node string) {
						if node == "n03" {
							f.damage(good[3].envelope, cut)
						}
					}))
					for _, err := range f.together(func() {}, good[2:4]...) {
						f.refused(t, err, codes.Unavailable, "send the update again")
					}
				}
				f.verified.Store(nil)
				if r := f.round("c1", 1, state.PhaseOpen); r.Count != 1 {
					t.Errorf("%d updates count, want the first alone", r.Count)
				}
				errs = append(errs, f.together(func() {}, good[1:5]...)...)
				if errs = append(errs, good[5].send(f.ctx())); slices.ContainsFunc(errs,
					func(err error) bool { return status.Code(err) != codes.OK }) {
					t.Fatal(errs)
				}
				f.closesWith(good)
				if r := f.round("c1", 1, state.PhaseClosed); r.Refused != 1 {
					t.Errorf("%d nodes are blamed, want one", r.Refused)
				}
			})
		})
	}
}

// damage changes or removes the last byte of an envelope in the spool.
func (f *streamed) damage(envelope []byte, cut bool) {
	files, _ := filepath.Glob(filepath.Join(f.member("c1").cfg.Dir, "spool", "*"))
	for _, path := range files {
		if b, _ := os.ReadFile(path); bytes.Equal(b, envelope) {
			b[len(b)-1] ^= 1
			if cut {
				b = b[:len(b)-1]
			}
			if err := os.WriteFile(path, b, 0o600); err != nil {
				f.t.Error(err)
			}
			return
		}
	}
	f.t.Error("the envelope is not in the spool")
}

// Updates that are waiting for their batch hold no memory. The test measures the heap of the whole
// process, so it does not run in parallel.
func TestMemoryDoesNotFollowUploaders(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		f := startStreamed(t, 2+16+1, fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{1000, 500}}})
		var all []*attack
		for i := range f.nodes {
			all = append(all, f.update(i, fedavg.MaxQ))
			all[i].pack(t)
		}
		live := func(updates []*attack) (bytes int64) {
			for _, err := range f.together(func() {
				var m runtime.MemStats
				runtime.GC()
				runtime.GC() // the second collection empties the pools
				runtime.ReadMemStats(&m)
				bytes = int64(m.HeapAlloc)
			}, updates...) {
				if err != nil {
					t.Fatal(err)
				}
			}
			return bytes
		}
		live(all[:1]) // the first update allocates the sum
		few, many, one := live(all[1:3]), live(all[3:]), int64(len(all[0].envelope))
		t.Logf("heap with 2 updates of %d bytes: %d; with 16: %d", one, few, many)
		if many-few > 2*one {
			t.Error("14 more updates take more memory than two are large")
		}
		f.closesWith(all)
	})
}

// Masked updates are streamed too. One is corrupted in the spool after it was verified, and its
// node sends it again.
func TestMaskedUpdatesStream(t *testing.T) {
	withMaskedFleet(t, 1, 4, func(t *testing.T, f *maskedFleet) {
		m := f.member("c1")
		m.rounds.SetMemory(1)
		var once sync.Once
		m.rounds.Config.Spooled = func(_ string, r *state.Round, _ string) {
			files, _ := filepath.Glob(filepath.Join(m.cfg.Dir, "spool", "*"))
			if r.Number == 1 {
				once.Do(func() {
					for _, path := range files {
						_ = os.Truncate(path, 500) // some files may already have been removed
					}
				})
			}
		}
		f.nodes[3].before = func(_ *maskedSession, step choirv1.Step, _ []byte) error {
			if step == inputStep { // delay this update so that it gets its own batch
				time.Sleep(time.Second)
			}
			return nil
		}
		f.begin(maskedJob(t, 1, logistic))
		j := f.finished()
		f.sums(j, 0, f.nodes)
		f.sums(j, 1, f.nodes)
		if r := j.Closed(1); len(r.Batches) < 2 || r.Attempt != 1 || r.Refused != 0 {
			t.Errorf("attempt %d, %d batches, %d nodes blamed", r.Attempt, len(r.Batches), r.Refused)
		}
	})
}
