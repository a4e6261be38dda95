package federation

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/readers"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// changingJob is a recurring job that experiences concept drift after its first run.
type changingJob struct {
	name   string
	masked bool
	set    func(*fedavg.Settings)
	rows   func(*shops, *FederationConfig) // may be nil
	world
}

// world generates data by two rules, one before the concept drift and one after it.
type world struct {
	file func(s *shops, changed bool) *bytes.Buffer
	// share returns the probability that a node's served model assigns to one rule's outcome, as a
	// fraction of the probability of both rules' outcomes. A model trained on equally many rows
	// from both rules gives 0.5.
	share func(s *shops, node string, changed bool) float64
}

// clearShare is the minimum value of world.share for a model that has learnt only one rule.
const clearShare = .65

func visitsFile(s *shops, changed bool) *bytes.Buffer {
	file := &bytes.Buffer{}
	s.must(readers.WriteCSV(file, s.cfg.Schema, noisyRows(s.rng, 500, changed)))
	return file
}

func visitsShare(s *shops, name string, changed bool) float64 {
	p := output[float64](s, s.ask(name, numbers("x", .9, .1), numbers("z", .1, .9)), 0)
	if changed {
		slices.Reverse(p)
	}
	return (p[0] + 1 - p[1]) / 2
}

// purchasesFile returns purchases of new customers. Before the drift they buy consecutive items,
// and after it every fifth item.
func purchasesFile(s *shops, changed bool) *bytes.Buffer {
	file, stride, since := bytes.NewBufferString("customer,at,item\n"), 1, 100_000
	if changed {
		stride, since = 5, 200_000
	}
	for i := range 80 {
		customer, first := s.rng.Uint32(), s.rng.IntN(12)
		for k := range 6 {
			fmt.Fprintf(file, "c%d,%d,%d\n", customer, since+10*i+k, 1+(first+stride*k)%12)
		}
	}
	return file
}

// purchasesShare implements world.share by requesting the next-item prediction for each item.
func purchasesShare(s *shops, name string, changed bool) (share float64) {
	for item := range 12 {
		answer := s.ask(name, history(fmt.Sprint(1+item)))
		scores, of := output[float64](s, answer, 1), map[string]float64{}
		for i, offered := range output[string](s, answer, 0) {
			of[offered] = scores[i]
		}
		wanted, other := of[fmt.Sprint(1+(item+1)%12)], of[fmt.Sprint(1+(item+5)%12)]
		if changed {
			wanted, other = other, wanted
		}
		share += wanted / (wanted + other) / 12
	}
	return share
}

func (c changingJob) feed(s *shops, changed bool, nodes ...string) {
	for _, name := range nodes {
		_, err := s.Node(name).Store().Import(s.t.Context(), c.file(s, changed),
			node.Source{Name: fmt.Sprint(s.rng.Uint64()), Exports: store.ExportsRows})
		s.must(err)
	}
}

// answersBy checks that all nodes load the job's release and predict according to the given rule.
func (c changingJob) answersBy(s *shops, changed bool, job *choirv1.JobStatus) {
	s.t.Helper()
	for _, name := range s.Nodes() {
		s.serves(name, job.Release, time.Minute)
		share := c.share(s, name, changed)
		if !(share >= clearShare) {
			s.t.Fatalf("changed %v: %s gives the rule %.2f with release %d, want %v: %s", changed, name,
				share, job.Release, clearShare, job.Reason)
		}
	}
}

// begin imports rows on the nodes, submits the job, and introduces concept drift after the first
// run.
func (c changingJob) begin(s *shops) {
	c.feed(s, false, s.Nodes()...)
	recur := func(a *fedavg.Settings, spec *choirv1.JobSpec) {
		spec.Model, spec.Publish, spec.Protocol, spec.Rounds = "job", "", protocol.V3, 4
		spec.EveryMs, spec.EveryRounds = uint64(pauseOfRuns.Milliseconds()), spec.Rounds
		c.set(a)
	}
	if c.masked {
		s.submitMasked("job", 4, recur)
	} else {
		s.submit("job", 0, func(spec *choirv1.JobSpec) {
			var settings fedavg.Settings
			recur(&settings, spec)
			var err error
			spec.Algorithm, err = jobspec.Encode(&settings)
			s.must(err)
		})
	}
	s.until("the first run has ended", 10*time.Minute,
		func() bool { return s.job("job").NextRunMs > 0 })
	c.answersBy(s, false, s.job("job"))
	c.feed(s, true, s.Nodes()...)
}

// follows checks that a trial trained from scratch is released within two runs, that its lineage
// includes no earlier rounds, and that it predicts according to the new rule.
func (c changingJob) follows(s *shops) {
	var job *choirv1.JobStatus
	for end := time.Now().Add(2 * pauseOfRuns); job.GetNextRunMs() == 0 || !job.Plan.GetAnew(); {
		if time.Now().After(end) {
			s.t.Fatalf("no trial has ended: %s, %v\n%s", job.GetReason(), job.GetPlan(), describe(job))
		}
		time.Sleep(time.Second)
		// job is nil while there is no leader.
		job, _ = s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "job"})
	}
	records, began := s.records(), uint64(0)
	for _, r := range records {
		if plan, ok := r.(*audit.RunPlanned); ok {
			began = plan.Began
		}
	}
	l := audit.LineageOf(records)
	rounds := l.Trainings(l.Releases[len(l.Releases)-1])[0].Rounds
	if !slices.Equal(rounds, []uint64{began, began + 1, began + 2, began + 3, began + 4}) {
		s.t.Fatalf("the release is of rounds %v, want five from %d: %s", rounds, began, job.Reason)
	}
	c.answersBy(s, true, job)
}

// outvotes gives one of three nodes most of the rows, generated by the old rule. A model trained on
// those rows has the lower overall loss, so only the votes of the other two nodes prevent its
// release.
func (c changingJob) outvotes(s *shops) {
	before := s.job("job")
	var outvoted atomic.Bool
	note := func(job *choirv1.JobStatus) {
		r := review.Of(job.GetReview())
		if r == nil {
			return
		}
		m := r.Models[0]
		if m.Nodes == 3 && m.WorseNodes == 2 && m.Gain.Exceeds(20) {
			outvoted.Store(true)
		}
	}
	// A trial may replace a run's review almost immediately, so read the review when this node
	// sends its input, which is always earlier.
	s.onStep(func(m moment) {
		if m.node == far && m.step == "input" {
			job, _ := s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "job"})
			note(job)
		}
	})
	c.feed(s, false, slices.Repeat([]string{far}, 5)...)
	c.feed(s, true, s.Nodes()[1:]...)
	time.Sleep(time.Until(time.UnixMilli(before.NextRunMs)))
	job := before
	s.until("a run and its trials end", 2*pauseOfRuns, func() bool {
		earlier := job
		time.Sleep(5 * time.Second) // a trial starts within a second
		job = s.job("job")
		return job.NextRunMs > before.NextRunMs && job.NextRunMs == earlier.NextRunMs &&
			job.Round == earlier.Round
	})
	note(job)
	if !outvoted.Load() || job.Release != before.Release {
		s.t.Errorf("outvoted %v, release %d after %d: %s", outvoted.Load(), job.Release, before.Release,
			job.Reason)
	}
}

func (s *shops) stopJob() {
	_, err := s.Operator().ControlJob(s.t.Context(),
		&choirv1.ControlJobRequest{Name: "job", Action: "stop"})
	s.must(err)
}

func changingJobs() []changingJob {
	network := func(a *fedavg.Settings) {
		a.Architecture = model.Architecture{Name: "logistic"}
		a.Local.Epochs = 4 // so that four rounds on a third of the rows are enough
		a.Strategy.Name, a.Compression.Codec = "scaffold", fedavg.CodecAdaptive
	}
	trees := func(a *fedavg.Settings) {
		a.Architecture = model.Architecture{Name: "trees", Depth: 2, Bins: 8, Rate: .5}
	}
	recommender := func(a *fedavg.Settings) {
		a.Architecture = model.Architecture{Name: "next-item"}
		a.Head.Recommend, a.Local.Negatives = model.RecommendBoth, 4
	}
	visits, purchases := world{visitsFile, visitsShare}, world{purchasesFile, purchasesShare}
	return []changingJob{
		{"network", false, network, nil, visits},
		{"masked trees", true, trees, nil, visits},
		{"trees", false, trees, nil, visits},
		{"masked network", true, network, nil, visits},
		{"recommender", false, recommender, withPurchases, purchases},
		{"masked recommender", true, recommender, withPurchases, purchases},
	}
}

func TestJobBeginsFromScratchAfterAChange(t *testing.T) {
	tier.Costly.Require(t)
	for _, c := range changingJobs() {
		t.Run(c.name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				c.begin(s)
				c.follows(s)
				if c.masked {
					c.outvotes(s)
				}
				s.stopJob()
			}, func(s *shops, cfg *FederationConfig) {
				cfg.tuneNode = func(cfg *node.Config, deps *node.Deps) {
					s.tune(cfg, deps)
					cfg.ServeWorse = false // as in production
				}
				if c.rows != nil {
					c.rows(s, cfg)
				}
			})
		})
	}
}

// The leader dies in the statistics round of a trial.
func TestRunFromScratchOutlastsItsLeader(t *testing.T) {
	tier.Costly.Require(t)
	var k *LeaderKill
	withShops(t, 1, 3, 3, func(s *shops) {
		k.Attach(s.Federation)
		c := changingJobs()[0]
		c.begin(s)
		c.follows(s)
		s.stopJob()
		if k.Victim() == "" {
			t.Error("the leader was not killed")
		}
	}, func(_ *shops, cfg *FederationConfig) {
		k = NewLeaderKill("job", 11, cfg.Network, time.Now)
		cfg.Coordinator = k.Observer()
		cfg.Node = func(name string) node.Observer {
			return node.Observer{Sending: func(job string, round uint64, attempt uint32, _ []byte) {
				k.Sending(name, job, round, attempt)
			}}
		}
	})
}

// A restore from backup loses two masked runs. Nodes decline to reuse those round numbers, so the
// job must skip them.
func TestMaskedRunsGoOnAfterARestore(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.forgotten = func(r audit.Receipt) bool { return r.Round > 5 && r.Round < 100 }
		c := changingJobs()[1]
		c.begin(s)
		backup := s.backup(s.t)
		s.until("a trial has ended", 10*time.Minute, func() bool {
			job := s.job("job")
			return job.NextRunMs > 0 && job.Plan.GetAnew()
		})
		s.restore(backup)
		time.Sleep(time.Minute)
		c.follows(s)
		s.stopJob()
	})
}
