package training

import (
	"testing"

	"choir.example/node/internal/budget"
	"choir.example/node/internal/nodetest"
)

// Training may have been admitted before the node was retired or restored. The node then cannot
// charge its budget, so it sends nothing.
func TestEstateStopsAJobThatHasBegun(t *testing.T) {
	t.Parallel()
	for want, estate := range map[string]budget.SuccessionState{
		"privacy ledger to n2": {Successor: "n2"},
		"counts as spent":      {Holds: []budget.Hold{{Until: 1}}},
	} {
		b := newPrivateTrainer(t, 200, 1)
		b.do(b.round(0, 1))
		b.ok(b.Ledger.Change(func(p *budget.Snapshot) error {
			p.Succession = estate
			return nil
		}))
		b.restart()
		b.refuses(b.round(0, 2), want)
		b.refuses(b.round(1, 1), want)
		nodetest.WantError(t, b.Ledger.PayRound(budget.Job{Spec: b.round(1, 1).Job,
			Privacy: b.settings.Privacy}, b.today()), want)
	}
}

// The coordinators charge a job's entry only once, so a successor must not draw the entry's noise
// again.
func TestJobEnteredOnALostMachineIsDeclined(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 200, 1)
	b.ok(b.Ledger.Change(func(p *budget.Snapshot) error {
		p.Succession.Entered = []string{b.round(1, 1).Job.Name}
		return nil
	}))
	b.refuses(b.round(1, 1), "already used the node's rows on another machine")
}
