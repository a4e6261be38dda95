package coordinator

import (
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/timing"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func (f *testFederation) awaitMeasuring() {
	for _, v := range f.voters {
		f.wait(v.Name, "protocol 4", func(s *state.State) bool { return s.Speaks() >= protocol.V4 })
	}
}

// download fetches a blob, and returns its size.
func (n *testNode) download(coordinator string, id []byte) (size uint64) {
	n.f.t.Helper()
	stream, err := n.at(coordinator).GetBlob(n.f.ctx(), &choirv1.BlobRequest{Id: id})
	for err == nil {
		var chunk *choirv1.BlobChunk
		chunk, err = stream.Recv()
		size += uint64(len(chunk.GetData()))
	}
	if !errors.Is(err, io.EOF) {
		n.f.t.Fatal(err)
	}
	return size
}

// largeTraffic returns a job whose models and updates are much larger than all other messages.
func largeTraffic(t *testing.T, rounds uint64) *choirv1.JobSpec {
	spec := testJob(t, rounds, 10_000)
	spec.Publish = jobspec.PublishNone
	return spec
}

// train completes a training task, and returns the sizes of the update and the model in bytes.
func (n *testNode) train(from, to string, task *choirv1.Task) (up, down uint64) {
	down = n.download(from, task.Model)
	payload := n.payload(task, 1<<20)
	envelope, _ := n.sealed(task, payload)
	n.deliver(to, task, payload)
	return uint64(len(envelope)), down
}

func (f *testFederation) usageWhenEnded() *choirv1.JobStatus {
	f.wait(f.leader(), "the end", func(s *state.State) bool { return s.Jobs["job"].Ended() })
	return f.jobStatus("job")
}

// wantBytes checks the byte counts, allowing 10% extra for tasks, receipts and statistics.
func wantBytes(t *testing.T, u *choirv1.Usage, up, down uint64) {
	t.Helper()
	if u.GetUp() < up || u.Up > up+up/10 || u.Down < down || u.Down > down+down/10 {
		t.Errorf("usage %v, want a little more than %d bytes up and %d down", u, up, down)
	}
}

// One follower only serves models, so it never proposes anything. The other follower receives the
// updates.
func TestBytesOfAllCoordinatorsOutlastTheirProcesses(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		f.awaitMeasuring()
		nodes := f.enrol("a")
		var followers []string
		for _, v := range f.voters {
			if v.Name != f.leader() {
				followers = append(followers, v.Name)
			}
		}
		f.submit(largeTraffic(t, 2))
		f.statistics(nodes)
		var up, down uint64
		for range 2 {
			task := nodes[0].poll(followers[0])
			time.Sleep(3 * time.Second)
			u, d := nodes[0].train(followers[0], followers[1], task)
			up, down = up+u, down+d
		}
		ended := f.usageWhenEnded()
		wantBytes(t, ended.Usage, up, down)
		if u := ended.Usage; u.LacksBytes || u.LacksStart || u.Ms < 6000 || u.Ms > 7000 ||
			u.StartedMs != ended.Rounds[0].Time.OpenedMs || ended.TotalUsage != nil {
			t.Errorf("usage %v", u)
		}
		for _, m := range []*testMember{f.kill("c1"), f.kill("c2"), f.kill("c3")} {
			f.restart(m)
		}
		time.Sleep(10 * time.Second)
		if later := f.jobStatus("job"); !proto.Equal(later.Usage, ended.Usage) ||
			!proto.Equal(later.Rounds[2].Time, ended.Rounds[2].Time) {
			t.Errorf("after a restart %v, before %v", later.Usage, ended.Usage)
		}
	})
}

func TestALostLeaderLeavesALowerBound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		f.awaitMeasuring()
		nodes := f.enrol("a")
		f.submit(largeTraffic(t, 2))
		f.statistics(nodes)
		first := f.leader()
		up, down := nodes[0].train(first, first, nodes[0].poll(first))
		task := nodes[0].poll(first)
		nodes[0].download(first, task.Model) // these bytes are lost from the count
		f.kill(first)
		u, d := nodes[0].train(f.leader(), f.leader(), task)
		s := f.usageWhenEnded()
		wantBytes(t, s.Usage, up+u, down+d)
		lines := timing.Lines(s)
		says(t, lines[0], "nodes sent at least")
		says(t, lines[1], "round 2 took", "the leader changed")
	})
}

func TestARecurringJobShowsItsLastRun(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.awaitMeasuring()
		node := f.enrol("a")[0]
		spec := testJob(t, 1)
		spec.EveryMs, spec.EveryRounds = 60_000, 1
		f.submit(spec)
		node.answer("c1", node.poll("c1"), 0)
		var ms, up uint64
		for run := uint64(1); run <= 3; run++ {
			if run > 1 {
				time.Sleep(50 * time.Second) // the wait for the next run is longer than one poll
			}
			task, began := node.poll("c1"), time.Now()
			time.Sleep(time.Duration(run) * time.Second)
			node.answer("c1", task, 1000)
			node.answer("c1", node.poll("c1"), 0)
			f.wait("c1", "rest", func(s *state.State) bool { return s.Jobs["job"].Wakes > 0 })
			time.Sleep(5 * time.Second)
			s := f.jobStatus("job")
			ms, up = ms+s.Usage.Ms, up+s.Usage.Up
			if u := s.Usage; u.Ms/1000 != run || u.Up == 0 || u.LacksBytes || u.LacksStart ||
				began.Sub(time.UnixMilli(u.StartedMs)).Abs() > time.Second {
				t.Errorf("run %d: %v", run, u)
			}
			if all := s.TotalUsage; run > 1 && (all.GetRuns() != run || all.Ms != ms || all.Up != up) {
				t.Errorf("all %d runs: %v, want %d ms and %d bytes up", run, all, ms, up)
			}
		}
	})
}

func TestAPauseIsNoPartOfTheDuration(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.awaitMeasuring()
		node := f.enrol("a")[0]
		f.submit(testJob(t, 1))
		task := node.poll("c1")
		time.Sleep(2 * time.Second)
		paused := f.control("job", state.ActionPause, 0)
		node.answer("c1", task, 0)
		time.Sleep(10 * time.Second)
		if err := errors.Join(paused, f.control("job", state.ActionResume, 0)); err != nil {
			t.Fatal(err)
		}
		node.poll("c1")
		time.Sleep(3 * time.Second)
		if s := f.jobStatus("job"); s.Usage.Ms/1000 != 5 || s.Rounds[1].Time.Ms/1000 != 3 {
			t.Errorf("usage %v, the open round %v", s.Usage, s.Rounds[1].Time)
		}
	})
}

func TestAMaskedRoundNamesItsSlowStepAndNode(t *testing.T) {
	withMaskedFleet(t, 1, 4, func(t *testing.T, f *maskedFleet) {
		f.awaitMeasuring()
		var once sync.Once
		f.nodes[2].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if s.task.Key.Round == 1 && step == inputStep {
				once.Do(func() { time.Sleep(time.Second) })
			}
			return nil
		}
		f.begin(maskedJob(t, 1, logistic))
		f.finished()
		says(t, timing.Lines(f.jobStatus("job"))[1], "round 1 took", "(keys ",
			"input 1.00 s, confirm ",
			"it waited an extra 980 ms for n02 alone") // the other nodes' batch took 20 ms
	})
}
