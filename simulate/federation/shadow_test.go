package federation

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// stepper runs a job one round at a time, and counts the bytes on the far node's connection.
type stepper struct {
	*shops
	name string
}

// adaptive submits a job with the adaptive codec, and pauses it after its first training round.
func (s *shops) adaptive(width int, change func(*fedavg.Settings, *choirv1.JobSpec)) stepper {
	s.t.Helper()
	for _, line := range s.lines {
		line.Set(slowline.Shape{RoundTrip: 100 * time.Millisecond})
	}
	s.submit("job", 0, func(spec *choirv1.JobSpec) {
		settings := &fedavg.Settings{Compression: fedavg.Compression{Codec: fedavg.CodecAdaptive},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{width, width}}}
		spec.Protocol, spec.Rounds = protocol.V3, 1000
		change(settings, spec)
		var err error
		spec.Algorithm, err = jobspec.Encode(settings)
		s.must(err)
	})
	j := stepper{s, "job"}
	j.pauseIn(2)
	return j
}

func (j stepper) control(action string, rounds uint64) {
	j.t.Helper()
	_, err := j.Operator().ControlJob(j.t.Context(),
		&choirv1.ControlJobRequest{Name: j.name, Action: action, Rounds: rounds})
	j.must(err)
}

// pauseIn pauses the job during its n-th attempt, counted across all rounds. It waits until that
// attempt has closed, and returns the attempt's duration.
func (j stepper) pauseIn(n int) time.Duration {
	j.t.Helper()
	await := func(holds func([]*choirv1.RoundStatus) bool) time.Time {
		for end := time.Now().Add(5 * time.Minute); !holds(j.job(j.name).Rounds); {
			time.Sleep(50 * time.Millisecond)
			if time.Now().After(end) {
				j.t.Fatalf("attempt %d does not close:\n%s", n, describe(j.job(j.name)))
			}
		}
		return time.Now()
	}
	opened := await(func(rs []*choirv1.RoundStatus) bool { return len(rs) >= n })
	j.control("pause", 0)
	closed := await(func(rs []*choirv1.RoundStatus) bool { return rs[n-1].State == "closed" })
	time.Sleep(time.Second) // let the receipts arrive
	return closed.Sub(opened)
}

// round runs one round, which must count the given number of updates. It returns the far node's
// traffic and the round's duration.
func (j stepper) round(updates int) (up, down int, took time.Duration) {
	j.t.Helper()
	before, n := j.lines[far].Traffic(), len(j.job(j.name).Rounds)
	j.control("resume", 0)
	took = j.pauseIn(n + 1)
	if r := j.job(j.name).Rounds[n]; int(r.Accepted) != updates {
		j.t.Errorf("round %d counts %d updates, want %d", r.Round, r.Accepted, updates)
	}
	after := j.lines[far].Traffic()
	return after.Up - before.Up, after.Down - before.Down, took
}

// wantDown runs a round with all nodes, and checks that the far node receives between minimum and
// limit bytes.
func (j stepper) wantDown(what string, minimum, limit int) {
	j.t.Helper()
	_, down, _ := j.round(len(j.lines))
	j.t.Logf("%s: %d bytes", what, down)
	if down < minimum || down > limit {
		j.t.Errorf("%s: want %d to %d bytes", what, minimum, limit)
	}
}

// miss runs rounds without the far node.
func (j stepper) miss(rounds int) {
	j.StopNode(far)
	for range rounds {
		j.round(len(j.lines) - 1)
	}
	j.restart(far, false, 0)
	time.Sleep(5 * time.Second)
}

// files returns the files that match a pattern within the federation's directory.
func (s *shops) files(pattern string) []string {
	names, err := filepath.Glob(filepath.Join(s.cfg.Dir, pattern))
	s.must(err)
	return names
}

// fifteenth is the maximum number of bytes, including envelopes, that a node may receive in a round
// with a wide model.
const fifteenth = modelBytes / 15

func TestNodesGetDifferences(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 3, 3, func(s *shops) {
		j := s.adaptive(wide, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { noRelease(spec) })
		j.wantDown("round 2", 1, fifteenth)
		s.restart(far, true, 5*time.Second)
		s.Kill(s.Leader(s.t.Context()))
		time.Sleep(time.Minute)
		j.wantDown("after a restart, under another leader", 1, fifteenth)
		j.miss(2)
		j.wantDown("after two missed rounds", fifteenth, 3*fifteenth)
		for _, name := range s.files(far + "/kept/*/*/????????*") {
			s.must(os.Truncate(name, modelBytes/2))
		}
		s.restart(far, true, 5*time.Second) // the node has the model in memory
		j.wantDown("with a damaged file", modelBytes, modelBytes+fifteenth)
		j.wantDown("the round after", 1, fifteenth)
		kept := s.files(far + "/kept/*/*/????????*")
		for _, r := range s.records() {
			if closed, ok := r.(*audit.RoundClosed); ok {
				statistics := fmt.Sprintf("%x", closed.Statistics)
				kept = slices.DeleteFunc(kept, func(p string) bool { return filepath.Base(p) == statistics })
			}
		}
		if len(kept) != 1 {
			t.Errorf("the node keeps %v beside the statistics, want one model", kept)
		}
		closed := last[*audit.RoundClosed](s.records())
		if name := fmt.Sprintf("%s/kept/*/*/%x", far, closed.Model); len(s.files(name)) > 0 ||
			closed.Shadow == [32]byte{} || closed.Shadow == closed.Model {
			t.Errorf("the log has shadow %x of model %x", closed.Shadow, closed.Model)
		}
		s.restart(far, true, 5*time.Second) // the first round after a restart writes its model
		j.round(3)
		if len(s.files(fmt.Sprintf("%s/kept/*/*/%x", far, closed.Shadow))) != 1 {
			t.Error("the node did not train from the shadow in the log")
		}
	})
}

// Coordinators store only the differences of a large shadow, and rebuild it whenever it is needed.
func TestUnstoredShadowIsRebuilt(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 3, 3, func(s *shops) {
		const width = 520
		const size = 4 * width * (width + 5)
		j := s.adaptive(width, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { noRelease(spec) })
		unstored := func() {
			s.t.Helper()
			id := last[*audit.RoundClosed](s.records()).Shadow
			if files := s.files(fmt.Sprintf("c?/blobs/%x/%x", id[:1], id[1:])); len(files) > 0 {
				s.t.Fatalf("the shadow is stored in %v", files)
			}
		}
		loseModel := func() {
			s.StopNode(far)
			s.must(os.RemoveAll(filepath.Join(s.cfg.Dir, far, "kept")))
			s.restart(far, false, 0)
			time.Sleep(5 * time.Second)
		}
		j.round(3)
		j.round(3)
		unstored()
		leader := s.Leader(s.t.Context())
		s.Kill(leader)
		time.Sleep(time.Minute)
		s.must(s.Restart(leader))
		j.wantDown("under another leader", 1, size/10)
		unstored()
		loseModel()
		j.wantDown("a node without the model", size, size*11/10)
		unstored()
		backup := s.backup(s.t)
		s.Kill("c2")
		s.Kill("c3")
		s.restore(backup)
		time.Sleep(2 * time.Minute)
		j.wantDown("after a restore", 1, size/10)
	})
}

// For a small model, the chain of differences soon grows larger than the model itself. Coordinators
// delete the older differences.
func TestLongChainsAreDropped(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		const size = 4 * 60 * 65
		j := s.adaptive(60, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { spec.KeepModels = 1 })
		j.miss(11)
		j.wantDown("after many missed rounds", size, size*3/2)
		j.wantDown("the round after", 1, size/2)
		time.Sleep(2 * time.Minute)
		links, sum := 0, uint64(0)
		for _, r := range slices.Backward(s.job("job").Rounds) {
			if sum += r.DifferenceBytes; sum < size+1500 { // the model's header takes about a kilobyte
				links++
			}
		}
		// Besides the differences, the blobs include the statistics, the tile plan, the model and its
		// shadow (the rounded copy that nodes train from).
		if blobs := s.files("c1/blobs/*/*"); links > 10 || len(blobs) > links+4 || len(blobs) < links+3 {
			t.Errorf("%d blobs for a chain of %d", len(blobs), links)
		}
	})
}

// A node fetches the exact model once, as a release candidate, and then serves it. It caches no
// training files after the job ends, and participates again when the job is continued.
func TestReleaseIsExactAndFetchedOnce(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		j := s.adaptive(wide/2, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { spec.Rounds = 2 })
		j.round(2)
		j.round(2) // evaluation
		before := s.lines[far].Traffic().Down
		j.control("resume", 0)
		job := s.finish("job", 2)
		s.serves(far, 1, time.Minute)
		exact, err := s.Blob(s.t.Context(), job.Rounds[2].Model)
		s.must(err)
		served, err := os.ReadFile(s.files(far + "/release-*")[0])
		s.must(err)
		if got := s.lines[far].Traffic().Down - before; !bytes.HasSuffix(served, exact) ||
			got > len(exact)/10 {
			t.Errorf("it serves another model than the last round's, or fetched %d bytes for it", got)
		}
		stream, err := s.Operator().GetBlob(s.t.Context(),
			&choirv1.BlobRequest{Id: job.Rounds[2].Model, Offset: 1000, Omit: 100_000})
		s.must(err)
		front := 1000
		for m, err := stream.Recv(); err == nil; m, err = stream.Recv() {
			front += len(m.Data)
		}
		if left := len(exact) - front; left > 100_000 || left < 100_000-16<<10 {
			t.Errorf("%d bytes are left out, want about 100000", left)
		}
		s.until("nodes drop their models", time.Minute, func() bool { return s.files("*/kept/*") == nil })
		j.control("continue", 5)
		j.pauseIn(5)
		j.wantDown("a continued job", 1, len(exact)/10)
	})
}

// If a difference is lost, a node fetches the whole shadow model. A restore from backup loses no
// differences.
func TestShadowAfterALossAndARestore(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		const size = modelBytes / 4
		j := s.adaptive(wide/2, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { noRelease(spec) })
		s.Kill("c1")
		lost := int64(0)
		for _, name := range s.files("c1/blobs/*/*") {
			if info, err := os.Stat(name); err == nil && info.Size() > size/50 && info.Size() < size/15 {
				lost++
				s.must(os.Remove(name))
			}
		}
		s.must(s.Restart("c1"))
		time.Sleep(time.Minute)
		if lost != 1 {
			t.Fatalf("%d differences on disk, want 1", lost)
		}
		j.wantDown("without the difference", size, size*3/2)
		s.restore(s.backup(s.t))
		time.Sleep(2 * time.Minute)
		j.wantDown("after the restore", 1, size/10)
	})
}

// Each day's rounds continue from the shadow model, or from the served model if the previous model
// was not released. Nodes already have both.
func TestRecurringJobFetchesLittle(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		const size = modelBytes / 4
		j := s.adaptive(wide/2, func(_ *fedavg.Settings, spec *choirv1.JobSpec) {
			spec.Rounds, spec.EveryRounds, spec.EveryMs = 1, 1, 60_000
		})
		for range 3 {
			j.round(2) // evaluation
			j.control("resume", 0)
			time.Sleep(30 * time.Second) // the job publishes its release and becomes idle
			j.control("pause", 0)
			time.Sleep(time.Minute)
			j.wantDown("the next day", 1, size/5)
		}
	})
}

// With secure aggregation, the work that nodes agree on is identified by the shadow model.
func TestMaskedNodesGetDifferences(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		j := s.adaptive(wide/2, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			var err error
			a.Privacy.Updates, spec.MinimumCohort = mechanism.Masked, 3
			a.Privacy, err = protect.Plan(a.Privacy, 1000)
			s.must(err)
		})
		j.wantDown("round 2", 1, modelBytes/4/8)
		j.wantDown("round 3", 1, modelBytes/4/8)
	})
}

// A restart while a node downloads a chain of differences costs few extra bytes.
func TestChainResumes(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		j := s.adaptive(wide, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { noRelease(spec) })
		j.miss(4)
		chain := 0
		for _, r := range s.job("job").Rounds {
			chain += int(r.DifferenceBytes)
		}
		line := s.lines[far]
		line.Set(slowline.Shape{Down: 64, RoundTrip: 100 * time.Millisecond})
		s.StopNode(NodeName(2)) // so that the round needs the far node
		time.AfterFunc(slowline.TransferTime(chain*2/3, 64),
			func() { s.restart(far, true, 2*time.Second) })
		// Depending on where the restart falls in a chunk, it costs 16 to 39 kB. Starting from scratch
		// would cost another two thirds of the chain.
		if _, down, _ := j.round(2); down < chain || down > chain+45_000 {
			t.Errorf("%d bytes for a chain of %d", down, chain)
		}
		s.restart(NodeName(2), false, 0)
	})
}

// Even without the codec, a second attempt or a restart does not download anything again.
func TestSecondAttemptFetchesNothing(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		const size = modelBytes / 4
		other := s.lines[NodeName(1)]
		other.Set(slowline.Shape{Up: 32})
		s.lines[far].Set(slowline.Shape{})
		s.submit("job", wide/2, func(spec *choirv1.JobSpec) { noRelease(spec); spec.DurationMs = 10_000 })
		time.Sleep(5 * time.Second)
		s.restart(far, true, time.Second)
		s.until("a second attempt", time.Minute, func() bool { return len(s.job("job").Rounds) > 2 })
		other.Set(slowline.Shape{})
		s.ended("job", "finished")
		if got := s.lines[far].Traffic().Down; got < size || got > size*13/10 {
			t.Errorf("%d bytes for a model of %d", got, size)
		}
	})
}

// After the first round, a round with a million parameters takes at most ten seconds at 256 kbit/s
// up and 1 Mbit/s down. Time is virtual, so only transfers and round trips count.
func TestMillionParametersOnASlowLine(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		const size = 4 * 1000 * 1005
		j := s.adaptive(1000, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			a.Local, spec.Publish = fedavg.LocalSettings{Epochs: 1, Batch: 5}, jobspec.PublishNone
		})
		for _, line := range s.lines {
			line.Set(slowline.Shape{Up: 256, Down: 1000, RoundTrip: 100 * time.Millisecond})
		}
		for round := 2; round <= 5; round++ {
			up, down, took := j.round(3)
			t.Logf("round %d: %v; 1/%.1f of float32 up, 1/%.1f down", round, took, size/float64(up),
				size/float64(down))
			if took > 10*time.Second || down > size/15 {
				t.Error("want at most 10 s, and 1/15 down")
			}
		}
	})
}

// A node fetches only the newest tree, so its download does not grow with the ensemble.
func TestNodesGetOnlyTheNewTrees(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		j := s.adaptive(0, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			a.Architecture = model.Architecture{Name: "trees", Trees: 50}
			a.Compression, spec.Protocol = fedavg.Compression{Histograms: "coarse"}, protocol.V4
			noRelease(spec)
		})
		_, first, _ := j.round(3)
		for range 12 { // 6 kB of trees
			j.round(3)
		}
		j.wantDown("round 15", 1, first+1000)
	})
}
