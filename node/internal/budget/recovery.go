package budget

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// successionFile has the ledger as the last restore, claim or retirement left it. The audit log may
// know nothing of those, so it could not replace them if the ledger were lost.
const successionFile = "estate"

// OpenLedger reads the ledger, or its spare. If both are lost, the ledger pays for nothing: a new
// one would give the budget back. Call HoldIfLost next.
func OpenLedger(dir string, box *seal.Box) (*Ledger, error) {
	l := &Ledger{file: sealedfile.MirroredIn(dir, ledgerFile, box),
		successionCopy: sealedfile.MirroredIn(dir, successionFile, box)}
	l.write = l.file.WriteJSON
	err := l.file.ReadJSON(&l.state)
	if errors.Is(err, sealedfile.ErrLost) || !l.file.Exists() && l.successionCopy.Exists() {
		l.state.Succession.Holds, err = []Hold{{Lost: true}}, nil
	} else if err == nil {
		l.repairSuccessionFile()
	}
	if err != nil {
		return nil, fmt.Errorf("privacy ledger: %w", err)
	}
	return l, nil
}

// repairSuccessionFile makes a missing or damaged estate file again from a sound ledger.
func (l *Ledger) repairSuccessionFile() {
	_, intact, err := l.successionCopy.Read()
	if !intact && l.saveSuccessionFile(l.state) == nil && err != nil {
		sealedfile.RecordRepair(l.successionCopy.Dir, successionFile, "made again from the ledger")
	}
}

// saveSuccessionFile writes the estate file, unless the node has never restored rows or retired.
func (l *Ledger) saveSuccessionFile(s ledgerState) error {
	e := s.Succession
	if e.Successor == "" && len(e.Lifted)+len(e.Foreign) == 0 && !l.successionCopy.Exists() &&
		!slices.ContainsFunc(e.Holds, func(h Hold) bool { return !h.Lost }) {
		return nil
	}
	return l.successionCopy.WriteJSON(s)
}

// DisableMirror halves the writes of a node that has no rows of its own, as in a simulation.
func (l *Ledger) DisableMirror() error {
	l.write = sealedfile.In(l.file.Dir, ledgerFile, l.file.Box).WriteJSON
	return l.file.RemoveSpare()
}

// HoldIfLost turns a lost ledger into what the estate file knows, with a hold in the node's own
// name, which TrustLog can lift. hasPaid says that the node is known to have had a ledger, so that
// a missing one is lost.
func (l *Ledger) HoldIfLost(node string, key ed25519.PublicKey, today dp.Day, hasPaid bool) {
	unnamed := func(h Hold) bool { return h.Lost && h.Key == nil }
	if !slices.ContainsFunc(l.state.Succession.Holds, unnamed) && (!hasPaid || l.file.Exists()) {
		return
	}
	var s ledgerState
	e := &s.Succession
	if l.successionCopy.ReadJSON(&s) != nil { // the rows came from some node
		e.Holds = []Hold{{Until: today}}
	}
	for _, h := range e.Foreign { // the log's account lacks theirs, so the larger is too small
		e.put(Hold{Node: h.Node, Key: h.Key, Until: h.Until, Refused: "these rows came from another " +
			"federation, and the audit log does not show what they spent there"})
	}
	e.put(Hold{Node: node, Key: key, Until: today, Lost: true})
	l.state = s
	_ = l.write(l.state) // after a failure, the next start finds the same loss
}

// Loss says that the node has lost its ledger, and is nil if it knows what it has spent.
func (l *Ledger) Loss() *refusal.Error { return l.current().Succession.loss() }

func (e SuccessionState) loss() *refusal.Error {
	if !slices.ContainsFunc(e.Holds, func(h Hold) bool { return h.Lost }) {
		return nil
	}
	return refusal.New("the file ledger and its spare were lost, so the node does not know what it "+
		"has spent, and takes part in no private job; to charge what the audit log shows, run "+
		"choir node succeed --trust-log. The log does not show tasks that a coordinator has left "+
		"out, or what the rows spent in another federation", reasons.LostLedger)
}
