package federation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/secagg"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// In the honest-but-curious coordinator tests, the founders are present from the start, and the
// newcomers join after the first run.
const founders, newcomers = 7, 3

// maskedStory describes a recurring masked job whose rows do not change.
type maskedStory struct {
	name string
	rows func(*shops, *FederationConfig)
	job  func(*fedavg.Settings, *choirv1.JobSpec)
	// repeated lists the kinds of values that are summed repeatedly.
	repeated []string
}

func maskedStories() []maskedStory {
	network := func(*fedavg.Settings, *choirv1.JobSpec) {}
	sampled := func(_ *fedavg.Settings, spec *choirv1.JobSpec) {
		spec.Goal, spec.Rounds, spec.EveryRounds = 5, 3, 3
	}
	stumps := func(a *fedavg.Settings, _ *choirv1.JobSpec) {
		a.Architecture = model.Architecture{Name: "trees", Depth: 1, Bins: 4}
	}
	recommender := func(a *fedavg.Settings, _ *choirv1.JobSpec) {
		a.Architecture = model.Architecture{Name: "next-item"}
		a.Head.Recommend, a.Local.Negatives = model.RecommendBoth, 4
	}
	evaluations, both := []string{"evaluation"}, []string{"evaluation", "tally"}
	return []maskedStory{
		{"network, boolean", withBooleans, network, evaluations},
		{"network, numeric, sampled", withNumbers, sampled, evaluations},
		{"trees, numeric", withNumbers, stumps, both},
		{"trees, boolean, sampled", withBooleans, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			stumps(a, spec)
			sampled(a, spec)
		}, both},
		{"recommender", withPurchases, recommender, both},
	}
}

// withBooleans gives each node a different number of validation rows.
func withBooleans(s *shops, cfg *FederationConfig) {
	for i := range cfg.Parts {
		cfg.Parts[i].Validation = noisyRows(s.rng, 20+s.rng.IntN(40), false)
	}
}

// withNumbers is withBooleans with a numeric label.
func withNumbers(s *shops, cfg *FederationConfig) {
	withBooleans(s, cfg)
	schema, err := schemas.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "spent",
		"columns": [{"name": "x", "kind": "numeric", "max": 1}, {"name": "z", "kind": "numeric", "max": 1},
		{"name": "spent", "kind": "numeric", "max": 100, "required": true}]}`))
	s.must(err)
	cfg.Schema = schema
	for _, p := range cfg.Parts {
		for _, row := range slices.Concat(p.Train, p.Validation, p.Held) {
			row[2] = 60*row[0] + 40*s.rng.Float64()
		}
	}
}

// pauseOfRuns is the time between two runs of a maskedStory job.
const pauseOfRuns = 2 * time.Minute

// play runs a story's job three times. One node is offline when the second run starts. In the other
// runs, nodes drop out at protocol steps that the seed chooses.
func (c *curious) play(story maskedStory, seed uint64) {
	for _, line := range c.lines {
		// latency makes a dropped node stay away until its step is over
		line.Set(slowline.Shape{RoundTrip: 100 * time.Millisecond})
	}
	late := c.Nodes()[founders:]
	for _, name := range late {
		c.StopNode(name)
	}
	time.Sleep(10 * time.Second)
	c.vanish(seed)
	c.submitRecurring(story.job)
	c.awaitRun(1)
	for _, name := range late {
		c.restart(name, false, 0)
	}
	c.away.Store(true)
	c.restart(NodeName(c.rng.IntN(founders)), false, pauseOfRuns+time.Minute)
	c.away.Store(false)
	c.awaitRun(3)
	c.control("stop")
}

func (c *curious) submitRecurring(change func(*fedavg.Settings, *choirv1.JobSpec)) {
	c.submitMasked("job", 2, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
		spec.Publish, spec.EveryMs, spec.EveryRounds = "", uint64(pauseOfRuns.Milliseconds()), 2
		change(a, spec)
		c.spec = spec
	})
}

// vanish stops a node in one step of each round, unless another node is still offline.
func (c *curious) vanish(seed uint64) {
	c.vanished = make(chan string, 1)
	var struck sync.Map // rounds in which a node was stopped
	c.onStep(func(m moment) {
		rng := rand.New(rand.NewPCG(seed, m.round))
		victim, step := NodeName(rng.IntN(founders)), maskedSteps[rng.IntN(len(maskedSteps))]
		if m.round%3 == 1 { // its peers then send their inputs and their shares of its pair seed
			step = "input"
		}
		if m.node != victim || m.step != step {
			return
		}
		if _, again := struck.LoadOrStore(m.round, true); !again && !c.away.Swap(true) {
			c.StopNode(m.node)
			c.vanished <- m.node
		}
	})
}

// awaitRun waits until the job is idle after the given number of runs. While it waits, it restarts
// nodes that drop out.
func (c *curious) awaitRun(run int) {
	for end := time.Now().Add(15 * time.Minute); ; {
		select {
		case name := <-c.vanished:
			c.restart(name, false, time.Second)
			c.absences++
			c.away.Store(false)
			continue
		case <-time.After(15 * time.Second):
		}
		job, ended := c.job("job"), 0
		for _, r := range job.Rounds {
			if r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE && r.State == "closed" {
				ended++
			}
		}
		if job.State == "resting" && ended >= run && len(c.vanished) == 0 {
			return
		}
		if job.State == "failed" || time.Now().After(end) {
			c.t.Fatalf("the job is %s: %s\n%s", job.State, job.Reason, describe(job))
		}
	}
}

func (c *curious) control(action string) {
	_, err := c.Operator().ControlJob(c.t.Context(),
		&choirv1.ControlJobRequest{Name: "job", Action: action})
	c.must(err)
}

// Within one masked job on unchanged rows, no combination of sums reveals a node's evaluations or
// statistics.
func TestCuriousCoordinator(t *testing.T) {
	tier.Long.Require(t)
	stories := maskedStories()
	for seed := range uint64(tier.Size(1)) {
		for i, story := range stories {
			t.Run(fmt.Sprintf("%s, seed %d", story.name, seed), func(t *testing.T) {
				if i > 0 {
					tier.Costly.Require(t)
				}
				c := &curious{}
				withShops(t, seed, 1, founders+newcomers, func(*shops) {
					c.play(story, seed+uint64(i)<<32)
					c.wantHidden(story)
					if i == 0 && c.closed == 0 {
						t.Error("no set has lost a member after the others had masked")
					}
				}, story.rows, c.listen)
			})
		}
	}
}

// wantHidden checks that the sums cover disjoint sets of nodes, and that there are enough sums for
// the test to be meaningful.
func (c *curious) wantHidden(story maskedStory) {
	findings := c.solve()
	for kind, f := range findings {
		if len(f.isolated) > 0 {
			c.t.Errorf("%s: the sums isolate %v", kind, f.isolated)
		}
		nodes := slices.Sorted(slices.Values(slices.Concat(f.sets...)))
		small := slices.ContainsFunc(f.sets, func(set []string) bool { return len(set) < secagg.MinGroup })
		if small || len(nodes) != len(slices.Compact(nodes)) {
			c.t.Errorf("%s: the sets overlap, or are too small: %v", kind, f.sets)
		}
	}
	for _, kind := range story.repeated {
		if f := findings[kind]; len(f.sets) < 2 || f.sums <= len(f.sets) {
			c.t.Errorf("%s: only %d sums of %v", kind, f.sums, f.sets)
		}
	}
	if findings["statistics"].sums == 0 || c.absences == 0 {
		c.t.Errorf("%d sums of statistics, and %d absences", findings["statistics"].sums, c.absences)
	}
	c.t.Logf("%d nodes vanished in a round, and %d sums stayed masked", c.absences, c.closed)
}

// The same attack succeeds if the fixed sets change. Four nodes form one set. When one of them
// leaves, the job waits. After a regrouping the job continues, and the sums reveal the values of
// the node that left.
func TestCuriousCoordinatorAfterRegrouping(t *testing.T) {
	tier.Long.Require(t)
	c := &curious{}
	withShops(t, 1, 1, 4, func(*shops) {
		c.submitRecurring(func(*fedavg.Settings, *choirv1.JobSpec) {})
		c.awaitRun(1)
		c.StopNode(far)
		time.Sleep(pauseOfRuns + 2*time.Minute)
		if f := c.solve()["evaluation"]; f.sums == 0 || len(f.isolated) > 0 {
			c.t.Errorf("before the regrouping: %+v", f)
		}
		c.control("regroup")
		c.awaitRun(2)
		c.control("stop")
		if f := c.solve()["evaluation"]; !slices.Equal(f.isolated, []string{far}) {
			c.t.Errorf("after the regrouping: %+v, want %s isolated", f, far)
		}
		c.restart(far, false, 0)
	}, withBooleans, c.listen)
}
