package state_test

import (
	"math/rand/v2"
	"testing"

	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// nextPlanned is like next, for recurring jobs with random plans that wait for their next run after
// a failure.
func (l *life) nextPlanned() *choirv1.Command {
	c := l.next()
	switch body := c.Body.(type) {
	case *choirv1.Command_AdoptProtocol:
		body.AdoptProtocol.Version = protocol.V4
	case *choirv1.Command_EndJob:
		body.EndJob.TimeMs = 1
	case *choirv1.Command_AbandonRound:
		body.AbandonRound.TimeMs = 1
	case *choirv1.Command_SubmitJob:
		if spec := body.SubmitJob.Spec; l.s.Speaks() >= protocol.V4 && spec.Publish == "" {
			spec.EveryMs, spec.EveryRounds, spec.Model = 60e3, 1+l.Uint64N(2), spec.Name
		}
	case *choirv1.Command_ControlJob:
		again := body.ControlJob
		if again.TimeMs == 0 {
			break
		}
		if served, ok := l.s.Baseline(l.s.Jobs[again.Job].MustSpec()); ok {
			again.Baseline = &choirv1.Baseline{Version: served.Version, Comparable: true,
				Start: l.fresh(), Statistics: l.fresh()}
		}
		again.Plan = review.Plan{FromScratch: l.IntN(3) == 0, Trial: l.IntN(3) == 0,
			Why: l.pick("", "due")}.Message()
	}
	return c
}

// The audit log verifies after any random sequence of events in planned runs.
func TestRandomPlans(t *testing.T) {
	tier.Long.Require(t)
	f, planned, fromScratch := newFounders(t), 0, 0
	for seed := range uint64(12) {
		l := &life{Rand: rand.New(rand.NewPCG(seed, 57)), founders: f, s: state.New(), term: 1,
			modern: true}
		for i := uint64(1); i <= 1500; i++ {
			c := l.nextPlanned()
			data, err := state.Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			next, refused := entry{i, l.term, data}.apply(l.s)
			if plan := c.GetControlJob().GetPlan(); refused == nil && plan != nil {
				planned++
				if plan.Anew {
					fromScratch++
				}
			}
			l.s = next
			if l.IntN(200) == 0 {
				l.s = restore(t, snap(t, next))
			}
		}
		if err := f.audit(l.s.Log); err != nil {
			t.Errorf("seed %d: the records are no lawful history: %v", seed, err)
		}
	}
	t.Logf("%d planned runs, %d anew", planned, fromScratch)
	if fromScratch < 10 {
		t.Error("these lives see too little")
	}
}

// A recurring job can exceed the limit on a job's number of rounds.
func TestRunsOutlastAMillionRounds(t *testing.T) {
	s, e := stateAt(t, "plans", "what cannot be")
	s = restore(t, snap(t, s)) // make a copy that can be modified
	s.Jobs["sale"].Current().Number = 1e6
	e.data = encoded(t, `control_job { job: "sale" action: "again" time_ms: 86410000 term: 1
		baseline { version: 1 comparable: true start: @m1 } plan { why: "due" } }`)
	next, err := e.apply(s)
	if err != nil || next.Jobs["sale"].MustSpec().Rounds != 1e6+1 {
		t.Errorf("error %v, last round %d", err, next.Jobs["sale"].MustSpec().Rounds)
	}
}
