package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// plannedJob is a recurring job with one node, for which a test can choose the plan of each run.
type plannedJob struct {
	*testFederation
	node *testNode
}

const plannedDay = 4 * time.Minute

func withPlannedJob(t *testing.T, test func(*testing.T, plannedJob)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		j := plannedJob{f, f.enrol("a")[0]}
		j.node.speaks = protocol.Floor
		test(t, j)
		f.checkBundle()
	})
}

func (j plannedJob) submitDaily(spec *choirv1.JobSpec) {
	spec.EveryMs, spec.EveryRounds = uint64(plannedDay.Milliseconds()), spec.Rounds
	j.submit(spec)
}

func (j plannedJob) state() *state.State { return j.member("c1").replica.State() }

// run completes the rounds of a run and returns their tasks. The metrics do not improve during
// training. The final model outperforms the served one if wins is true.
func (j plannedJob) run(wins bool) (tasks []*choirv1.Task) {
	j.t.Helper()
	for evaluated := false; !evaluated; {
		task := j.node.poll("c1")
		p := j.node.payload(task, int32(1000+task.Key.Round))
		evaluated = task.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE
		for i := range p.Evaluations {
			served := task.AgainstServed && i == len(p.Evaluations)-1
			p.Evaluations[i] = graded(!evaluated || wins != served)
		}
		j.node.deliver("c1", task, p)
		tasks = append(tasks, task)
	}
	j.wait("c1", "the run's end", func(s *state.State) bool {
		return s.Jobs[tasks[0].Job.Name].Ended() || s.Jobs[tasks[0].Job.Name].Wakes > 0
	})
	return tasks
}

func (j plannedJob) tomorrow() {
	j.ahead.Add(int64(plannedDay))
	j.token(time.Hour) // a new log entry makes the leader check its clock immediately
}

// try starts a trial from scratch, as the leader would after a review that calls for one.
func (j plannedJob) try(train review.Window) error {
	served, _ := j.state().Newest("toy")
	c := j.member("c1")
	cmd := state.Again("job", time.Now().UnixMilli(), c.replica.Term())
	cmd.GetControlJob().Baseline = &choirv1.Baseline{Version: served.Version, Comparable: true,
		Start: served.Variants[0].Blob[:]}
	cmd.GetControlJob().Plan = review.Plan{Train: train, FromScratch: true, Trial: true}.Message()
	return c.proposer.ProposeAsLeader(j.ctx(), cmd)
}

func (j plannedJob) mustTry(train review.Window) {
	j.t.Helper()
	if err := j.try(train); err != nil {
		j.t.Fatal(err)
	}
}

func (j plannedJob) params(id []byte) []float32 {
	m, err := j.member("c1").rounds.LoadModel(j.ctx(), state.Digest(id))
	if err != nil {
		j.t.Fatal(err)
	}
	return m.Params
}

// A trial from scratch trains like the first run. After the trial loses, the job continues from the
// served model and its statistics. If that run does not improve, it ends when its patience is
// exhausted.
func TestRunFromScratchAndQuietDay(t *testing.T) {
	withPlannedJob(t, func(t *testing.T, j plannedJob) {
		spec := testJob(t, 30)
		spec.Patience, spec.MinGainPpm, spec.Protocol = 2, 1000, protocol.V3
		j.submitDaily(spec)
		first, window := j.run(true), review.Window{At: 5, Newest: 1000}
		due := j.jobStatus("job").NextRunMs
		j.mustTry(window)
		anew := j.run(false)
		if len(first) != 7 || len(anew) != 7 || anew[0].Kind != first[0].Kind ||
			!slices.Equal(j.params(anew[1].Model), j.params(first[1].Model)) {
			t.Errorf("the first run has %d rounds, the trial %d or another beginning", len(first), len(anew))
		}
		for _, task := range anew {
			if task.Began != 7 || review.WindowOf(task.TrainWindow) != window {
				t.Errorf("round %d began with %d and has %v", task.Key.Round, task.Began, task.TrainWindow)
			}
		}
		if s := j.jobStatus("job"); due == 0 || s.NextRunMs != due || !s.Plan.GetAnew() {
			t.Errorf("the next run is at %d, want %d; plan %v", s.NextRunMs, due, s.Plan)
		}
		if notes := j.jobStatus("job").Notes; !slices.Contains(notes, review.TrialLost) {
			t.Errorf("no note says that the trial has lost: %q", notes)
		}
		j.tomorrow()
		quiet, served := j.run(false), j.state().Releases["toy"][0].Variants[0].Blob
		if len(quiet) != 4 || state.Digest(quiet[0].Model) != served ||
			!slices.Equal(quiet[0].Statistics, first[1].Statistics) {
			t.Errorf("the next day has %d rounds, or does not start from the served model", len(quiet))
		}
	})
}

func TestRunFromScratchKeepsPretrainedWeights(t *testing.T) {
	withPlannedJob(t, func(t *testing.T, j plannedJob) {
		once := testJob(t, 1)
		once.Name, once.Model = "once", "base"
		j.submit(once)
		j.run(true)
		daily := testJob(t, 1)
		daily.Start = &choirv1.ReleaseRef{Model: "base"}
		j.submitDaily(daily)
		j.run(true)
		served, _ := j.state().Newest("toy")
		j.mustTry(review.Window{})
		anew := j.run(true)
		if anew[0].Kind != choirv1.RoundKind_ROUND_KIND_STATISTICS ||
			!slices.Equal(j.params(anew[1].Model), j.params(served.Variants[0].Blob[:])) {
			t.Error("the run has no new statistics, or other weights than the served ones")
		}
	})
}

// A trial must beat the job's own canary, and replaces it on the same nodes.
func TestTrialAfterACanary(t *testing.T) {
	withPlannedJob(t, func(t *testing.T, j plannedJob) {
		spec := testJob(t, 1)
		spec.CanaryPercent = 10
		j.submitDaily(spec)
		j.run(true)
		j.tomorrow()
		j.run(true)
		j.mustTry(review.Window{})
		rivals := j.run(true)[2].Candidates
		all := j.state().Releases["toy"]
		if len(all) != 3 || state.Digest(rivals[len(rivals)-1]) != all[1].Variants[0].Blob ||
			all[2].Canary != all[1].Canary || all[2].Canary.After != 1 {
			t.Errorf("releases %+v", all)
		}
	})
}
