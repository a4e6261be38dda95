package federation

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// submitCoded submits a job with the adaptive codec on one grid. It uses SCAFFOLD, so that each
// round has two quantisation steps.
func (s *shops) submitCoded(rounds uint64, change func(*choirv1.JobSpec)) {
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{16}},
		Strategy:     fedavg.StrategySettings{Name: "scaffold"},
		Compression:  fedavg.Compression{Codec: fedavg.CodecAdaptive, Range: 32}})
	s.must(err)
	s.submit("job", 16, func(spec *choirv1.JobSpec) {
		spec.Algorithm, spec.Rounds, spec.MinimumCohort = algorithm, rounds, uint32(len(s.Nodes()))
		spec.Protocol = protocol.V3
		change(spec)
	})
}

// stepsAndModels returns the quantisation steps and the model of each closed training round in the
// audit log. Every round except the first must have steps.
func (s *shops) stepsAndModels() (rounds []string) {
	var steps []int64
	for _, r := range s.records() {
		switch r := r.(type) {
		case *audit.RoundOpened:
			steps = nil
		case *audit.RoundSteps:
			steps = r.Steps
		case *audit.RoundClosed:
			if r.Round == 0 || r.Model == [32]byte{} {
				continue
			}
			if (len(steps) == 2) != (r.Round > 1) {
				s.t.Errorf("round %d has steps %v", r.Round, steps)
			}
			rounds = append(rounds, fmt.Sprintf("%v %x", steps, r.Model[:8]))
		}
	}
	return rounds
}

// A job produces the same quantisation steps and models, whichever failure occurs after round 1.
func TestStepsSurvive(t *testing.T) {
	tier.Long.Require(t)
	var want []string
	same := func(s *shops) {
		s.ended("job", "finished")
		if got := s.stepsAndModels(); want == nil && len(got) == 3 {
			want = got
		} else if !slices.Equal(got, want) {
			s.t.Errorf("rounds %v, want %v", got, want)
		}
	}
	more := func(s *shops, rounds uint64) {
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "job", Action: "continue", Rounds: rounds})
		s.must(err)
	}
	t.Run("first", func(t *testing.T) { // returns when its parallel subtest has finished
		t.Run("nothing", func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) { s.submitCoded(3, noRelease); same(s) })
		})
	})
	t.Run("a killed leader", func(t *testing.T) {
		var k *LeaderKill
		withShops(t, 1, 3, 3, func(s *shops) {
			k.Attach(s.Federation)
			s.submitCoded(3, noRelease)
			same(s)
			if k.Victim() == "" {
				s.t.Error("the leader was not killed")
			}
		}, func(_ *shops, cfg *FederationConfig) {
			k = NewLeaderKill("job", 2, cfg.Network, time.Now)
			cfg.Coordinator = k.Observer()
			cfg.Node = func(name string) node.Observer {
				return node.Observer{Sending: func(job string, round uint64, attempt uint32, _ []byte) {
					k.Sending(name, job, round, attempt)
				}}
			}
		})
	})
	t.Run("restored and continued", func(t *testing.T) {
		withShops(t, 1, 1, 3, func(s *shops) {
			s.submitCoded(2, noRelease)
			s.ended("job", "finished")
			time.Sleep(time.Minute) // let the nodes receive their receipts
			s.restore(s.backup(s.t))
			time.Sleep(time.Minute)
			more(s, 1)
			same(s)
		})
	})
}

func TestRecurringJobKeepsItsSteps(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		s.submitCoded(1, func(spec *choirv1.JobSpec) { spec.EveryMs, spec.EveryRounds = 120_000, 1 })
		s.until("the second run has ended", 10*time.Minute, func() bool {
			job := s.job("job")
			return len(trainings(job)) == 2 && job.State == "resting"
		})
		if rounds := s.stepsAndModels(); len(rounds) != 2 {
			s.t.Errorf("rounds %v", rounds)
		}
	})
}
