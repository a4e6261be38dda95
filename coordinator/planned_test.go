package coordinator

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// params returns the parameters of a model stored on a coordinator.
func (f *testFederation) params(name string, id state.Digest) []float32 {
	f.t.Helper()
	m, err := f.member(name).rounds.LoadModel(f.ctx(), id)
	if err != nil {
		f.t.Fatal(err)
	}
	return m.Params
}

// A round with enough updates is cut long before its timeout once all other nodes have declined, at
// any coordinator. A round with too few updates keeps waiting.
func TestRoundEndsWithoutThoseWhoDecline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("a", "b", "c")
		spec := testJob(t, 2)
		spec.MinimumCohort, spec.DurationMs = 2, 3600_000
		f.submit(spec)
		f.statistics(nodes)
		tasks := f.tasks(nodes)
		leader := f.leader()
		other := f.voters[0].Name
		if other == leader {
			other = f.voters[1].Name
		}
		nodes[0].answer(leader, tasks[0], 1)
		ctx, cancel := context.WithTimeout(f.ctx(), 5*time.Second)
		defer cancel()
		if _, err := nodes[2].at(other).Poll(ctx, &choirv1.PollRequest{
			Roster: 1, Done: nodes[2].done, WaitMs: 1,
			Declined: []*choirv1.Decline{{Key: tasks[2].Key, Reason: "it sleeps"}},
		}); err != nil {
			t.Fatal(err)
		}
		if r := f.round(leader, 1, state.PhaseOpen); r.Count != 1 {
			t.Fatalf("%d updates", r.Count)
		}
		nodes[1].answer(leader, tasks[1], 1)
		if r := f.round(leader, 1, state.PhaseClosed); r.Count != 2 || r.Goal != 3 {
			t.Errorf("closed with %d updates of %d", r.Count, r.Goal)
		}
	})
}

// largest is an aggregation rule that takes the maximum of each coordinate.
type largest struct{}

func (largest) Check(int) error         { return nil }
func (largest) Needs() fedavg.RuleNeeds { return fedavg.RuleNeeds{} }

func (largest) Combine(c *fedavg.Combination) error {
	for i := range c.Out {
		c.Out[i] = math.Inf(-1)
		for _, v := range c.Vectors {
			c.Out[i] = max(c.Out[i], float64(v[i]))
		}
	}
	return nil
}

// A rule that needs individual updates receives them in both cases: when nodes seal to all
// coordinators, and when they seal only to a follower, whose batch the leader must then be able to
// decrypt.
func TestUpdatesAreCombinedOneByOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		for _, v := range f.voters {
			f.member(v.Name).rounds.Config.Algorithm = func(spec *choirv1.JobSpec) (*fedavg.Algorithm,
				error) {
				a, err := jobspec.Algorithm(spec)
				if err == nil {
					a.Rule = largest{}
				}
				return a, err
			}
		}
		nodes := f.enrol("a", "b", "c")
		f.submit(algorithmJob(t, 2, fedavg.Settings{}))
		f.statistics(nodes)
		leader := f.leader()
		at := f.voters[0].Name
		if at == leader {
			at = f.voters[1].Name
		}
		for round := uint64(1); round <= 2; round++ {
			tasks := f.tasks(nodes)
			for i, n := range nodes {
				if round == 2 {
					tasks[i].Keys = slices.DeleteFunc(tasks[i].Keys,
						func(k *choirv1.EpochKey) bool { return k.Coordinator != at })
				}
				n.answer(at, tasks[i], int32(1000*(i+1)))
			}
			r := f.round(leader, round, state.PhaseClosed)
			before, after := f.params(leader, r.Model), f.params(leader, r.Next)
			want := 3000. * 8 / (1 << 23)
			for i := range before {
				if got := float64(after[i]) - float64(before[i]); math.Abs(got-want) > 1e-6 {
					t.Fatalf("round %d: parameter %d moved by %v, want %v, the largest", round, i, got, want)
				}
			}
		}
	})
}

// If no model can be computed from a round's updates, the round is abandoned with the reason. The
// observer first receives the cause as an error.
func TestStepThatDivergesIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type failure struct {
			RoundEvent
			err error
		}
		told := make(chan failure, 1)
		f := startFederation(t, 1, observed(Observer{
			StepFailed: func(_ string, e RoundEvent, err error) { told <- failure{e, err} }}))
		nodes := f.enrol("a", "b")
		f.submit(algorithmJob(t, 2,
			fedavg.Settings{Strategy: fedavg.StrategySettings{ServerRate: 1e300}}))
		f.statistics(nodes)
		tasks := f.tasks(nodes)
		for i, n := range nodes {
			n.answer("c1", tasks[i], 1000)
		}
		r := f.round("c1", 1, state.PhaseAbandoned)
		got := <-told
		want := (RoundEvent{Job: "job", Round: 1, Attempt: 1, Kind: "train"})
		if got.RoundEvent != want ||
			!errors.Is(got.err, fedavg.ErrServerDiverged) {
			t.Errorf("%+v, want %+v and that the server diverged", got, want)
		}
		if want := "parameter 0 of layers.0.weight would be +Inf: the server step diverged; " +
			"lower the server's learning rate"; r.Reason != want {
			t.Errorf("abandoned for %q, want %q", r.Reason, want)
		}
	})
}

// A strategy's state is stored in a blob that CloseRound refers to. It is sent to the nodes with
// the next round's model, and survives a change of leader.
func TestStrategyStateSurvivesTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("a", "b")
		f.submit(algorithmJob(t, 3,
			fedavg.Settings{
				Strategy: fedavg.StrategySettings{Name: "fedavgm", Momentum: .5, ServerRate: 1}}))
		f.statistics(nodes)
		move, want := 0., 0.
		for round := uint64(1); round <= 3; round++ {
			tasks := f.tasks(nodes)
			if has := len(tasks[0].StrategyState) > 0; has != (round > 1) {
				t.Errorf("round %d: the task has a strategy's state: %v", round, has)
			}
			leader := f.leader()
			if round == 2 {
				f.kill(leader)
				leader = f.leader()
			}
			for i, n := range nodes {
				n.answer(leader, tasks[i], 1000)
			}
			r := f.round(leader, round, state.PhaseClosed)
			before, after := f.params(leader, r.Model), f.params(leader, r.Next)
			move = .5*move + 1000.*8/(1<<23) // Reddi et al. 2021: v = β·v + delta
			want = move
			if got := float64(after[0]) - float64(before[0]); math.Abs(got-want) > 1e-6 {
				t.Errorf("round %d: moved by %v, want %v", round, got, want)
			}
		}
		f.eventually("the last round is told to the new leader", func() bool {
			s := f.member(f.leader()).replica.State()
			return s.Jobs["job"].Trained == 3 && !s.Jobs["job"].Strategy.IsZero()
		})
	})
}

// A job that needs an algorithm that the coordinators do not support is rejected on submission.
func TestAlgorithmsThatAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.enrol("a")
		for want, s := range map[string]fedavg.Settings{
			"asynchronous strategies are not supported": {
				Strategy: fedavg.StrategySettings{Name: "fedasync"}},
			"this strategy needs public rows":       {Strategy: fedavg.StrategySettings{Name: "feddf"}},
			"needs public rows":                     {Robust: fedavg.RobustSettings{Rule: "fltrust"}},
			`robust: rule "best"; expected`:         {Robust: fedavg.RobustSettings{Rule: "best"}},
			"privacy: clip is 1e-09":                {Privacy: fedavg.Privacy{Clip: 1e-9}},
			"local: the batch size is 16777216":     {Local: fedavg.LocalSettings{Batch: 1 << 24}},
			"strategy: mu applies only to fedasync": {Strategy: fedavg.StrategySettings{Mu: 1}},
		} {
			_, err := f.operators().SubmitJob(f.ctx(),
				&choirv1.SubmitJobRequest{Spec: algorithmJob(t, 1, s)})
			if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
		}
	})
}

// Multiclass evaluations have no score histograms, whereas binary evaluations do.
func TestEvaluationsOfSeveralClasses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		spec := algorithmJob(t, 1, fedavg.Settings{})
		spec.Schema = []byte(`{"name":"toy","columns":[{"name":"x","kind":"numeric","max":1},{"name":"y","kind":"category","categories":["low","middle","high"]}],"label":"y","unit":"row"}`)
		spec.Publish = jobspec.PublishNone
		f.submit(spec)
		for _, n := range nodes {
			n.rows = n.rows[:2]
		}
		tasks := f.tasks(nodes)
		for i, n := range nodes {
			p := n.payload(tasks[i], 0)
			p.Scalars = []int64{2, 0, 1 << 21, 1 << 20, 2} // the statistics of two rows of this schema
			n.deliver("c1", tasks[i], p)
		}
		tasks = f.tasks(nodes)
		bad := nodes[0].payload(tasks[0], 1) // invalid because it has histograms
		envelope, digest := nodes[0].sealed(tasks[0], bad)
		if _, err := nodes[0].upload(f.ctx(), "c1", tasks[0].Key, envelope,
			digest); status.Code(err) != codes.InvalidArgument ||
			!strings.Contains(err.Error(), "unexpected score histograms for a category label") {
			t.Fatalf("%v", err)
		}
		f.incidentOf("a", audit.ReasonShape)
		for i, n := range nodes {
			p := n.payload(tasks[i], 1)
			p.Evaluations[0].Positives, p.Evaluations[0].Negatives = nil, nil
			n.deliver("c1", tasks[i], p)
		}
		r := f.round("c1", 1, state.PhaseClosed)
		if e := r.Evaluation[0]; e.Examples != 4 || e.Correct != 2 || e.AUC != 0 {
			t.Errorf("%+v", e)
		}
		f.wait("c1", "job finished",
			func(s *state.State) bool { return s.Jobs["job"].State == state.JobFinished })
	})
}
