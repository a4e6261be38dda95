package node

import (
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/succession"
)

// A training may have been admitted before the node retired or restored; it then cannot pay, and so
// sends nothing.
func TestEstateStopsAJobThatHasBegun(t *testing.T) {
	for want, estate := range map[string]succession.Estate{
		"privacy ledger to n2": {Successor: "n2"},
		"count as spent":       {Holds: []succession.Hold{{Until: 1}}},
	} {
		b := newPrivateTrainer(t, 200, 1)
		b.do(b.round(0, 1))
		b.ok(b.ledger.change(func(old books) (books, error) {
			old.Estate = estate
			return old, nil
		}))
		b.restart()
		b.refuses(b.round(0, 2), want)
		b.refuses(b.round(1, 1), want)
		nodetest.WantError(t, b.ledger.pay(charge{}, "job", account{}), want)
	}
}

// The coordinators charge a job's entry once, so a successor must not draw it again.
func TestJobEnteredOnALostMachineIsDeclined(t *testing.T) {
	b := newPrivateTrainer(t, 200, 1)
	b.ledger.books.Estate.Entered = []string{b.round(1, 1).Job.Name}
	b.refuses(b.round(1, 1), "entered this job on a lost machine")
}
