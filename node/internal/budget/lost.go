package budget

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/mend"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// OpenLedger reads the ledger, or its spare. If both are lost, the ledger pays for nothing: a new
// one would give the budget back. Call HoldIfLost next.
func OpenLedger(dir string, box *seal.Box) (*Ledger, error) {
	l := &Ledger{file: mend.In(dir, ledgerFile, box)}
	l.write = l.file.WriteJSON
	err := l.file.ReadJSON(&l.state)
	if errors.Is(err, mend.ErrLost) {
		l.state.Estate.Holds, err = []Hold{{Lost: true}}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("privacy ledger: %w", err)
	}
	return l, nil
}

// KeepNoSpare halves the writes of a node that has no rows of its own, as in a simulation.
func (l *Ledger) KeepNoSpare() error {
	l.write = sealedfile.In(l.file.Dir, ledgerFile, l.file.Box).WriteJSON
	return l.file.RemoveSpare()
}

// HoldIfLost turns a lost ledger into one with a hold in the node's own name, which TrustLog can
// lift. hasPaid says that the node is known to have had a ledger, so that a missing one is lost.
func (l *Ledger) HoldIfLost(node string, key ed25519.PublicKey, today dp.Day, hasPaid bool) {
	unnamed := func(h Hold) bool { return h.Lost && h.Key == nil }
	if !slices.ContainsFunc(l.state.Estate.Holds, unnamed) && (!hasPaid || l.file.Exists()) {
		return
	}
	l.state.Estate.Holds = []Hold{{Node: node, Key: key, Until: today, Lost: true}}
	_ = l.write(l.state) // after a failure, the next start finds the same loss
}

// Loss says that the node has lost its ledger, and is nil if it knows what it has spent.
func (l *Ledger) Loss() *refusal.Error { return l.current().Estate.loss() }

func (e Estate) loss() *refusal.Error {
	if !slices.ContainsFunc(e.Holds, func(h Hold) bool { return h.Lost }) {
		return nil
	}
	return refusal.New("the file ledger and its spare were lost, so the node does not know what it "+
		"has spent, and takes part in no private job; to charge what the audit log shows, run "+
		"choir node succeed --trust-log", "it has lost its privacy ledger")
}
