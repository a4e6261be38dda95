package federation

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/slow"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// changingJob is a recurring job whose world changes after its first run.
type changingJob struct {
	name   string
	masked bool
	set    func(*fedavg.Settings)
	rows   func(*shops, *FederationConfig) // may be nil
	file   func(s *shops, changed bool) *bytes.Buffer
}

func visitsFile(s *shops, changed bool) *bytes.Buffer {
	file := &bytes.Buffer{}
	s.must(data.WriteCSV(file, s.cfg.Schema, noisyRows(s.rng, 500, changed)))
	return file
}

// purchasesFile has new customers, who buy every item in its order, or every fifth.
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

func (c changingJob) feed(s *shops, changed bool) {
	for _, name := range s.Nodes() {
		_, err := s.Node(name).Store().Import(s.t.Context(), c.file(s, changed),
			node.Source{Name: fmt.Sprint(changed)})
		s.must(err)
	}
}

// begin feeds the nodes, submits the job, and changes the world after the first run.
func (c changingJob) begin(s *shops) {
	c.feed(s, false)
	recur := func(a *fedavg.Settings, spec *choirv1.JobSpec) {
		spec.Publish, spec.Protocol, spec.Rounds = "", protocol.V3, 4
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
	c.feed(s, true)
}

// follows wants a trial anew to be released, and to have learnt from nothing before it.
func (c changingJob) follows(s *shops) {
	var job *choirv1.JobStatus
	for end := time.Now().Add(2 * pauseOfRuns); job.GetNextRunMs() == 0 || !job.Plan.GetAnew(); {
		if time.Now().After(end) {
			s.t.Fatalf("no trial has ended: %s, %v\n%s", job.GetReason(), job.GetPlan(), describe(job))
		}
		time.Sleep(time.Second)
		// nil while there is no leader
		job, _ = s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "job"})
	}
	_, err := s.Operator().ControlJob(s.t.Context(),
		&choirv1.ControlJobRequest{Name: "job", Action: "stop"})
	s.must(err)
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
	s.serves(far, job.Release, time.Minute)
}

func changingJobs() []changingJob {
	network := func(a *fedavg.Settings) {
		a.Architecture = model.Architecture{Name: "logistic"}
		a.Strategy.Name, a.Compression.Codec = "scaffold", fedavg.CodecAdaptive
	}
	trees := func(a *fedavg.Settings) {
		a.Architecture = model.Architecture{Name: "trees", Depth: 2, Bins: 8, Rate: .5}
	}
	recommender := func(a *fedavg.Settings) {
		a.Architecture = model.Architecture{Name: "next-item"}
		a.Head.Recommend, a.Local.Negatives = model.RecommendBoth, 4
	}
	return []changingJob{
		{"network", false, network, nil, visitsFile},
		{"masked trees", true, trees, nil, visitsFile},
		{"trees", false, trees, nil, visitsFile},
		{"masked network", true, network, nil, visitsFile},
		{"recommender", false, recommender, withPurchases, purchasesFile},
		{"masked recommender", true, recommender, withPurchases, purchasesFile},
	}
}

func TestJobBeginsAnewAfterAChange(t *testing.T) {
	slow.Test(t)
	for i, c := range changingJobs() {
		t.Run(c.name, func(t *testing.T) {
			if i >= 2 {
				slow.Proof(t)
			}
			withShops(t, 1, 1, 3, func(s *shops) {
				c.begin(s)
				c.follows(s)
			}, func(s *shops, cfg *FederationConfig) {
				if c.rows != nil {
					c.rows(s, cfg)
				}
			})
		})
	}
}

// The leader dies in the statistics round of a trial.
func TestRunAnewOutlastsItsLeader(t *testing.T) {
	slow.Proof(t)
	var k *LeaderKill
	withShops(t, 1, 3, 3, func(s *shops) {
		k.Attach(s.Federation)
		c := changingJobs()[0]
		c.begin(s)
		c.follows(s)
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

// A restore loses two masked runs. Nodes refuse their numbers, so the job must jump over them.
func TestMaskedRunsGoOnAfterARestore(t *testing.T) {
	slow.Proof(t)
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
	})
}
