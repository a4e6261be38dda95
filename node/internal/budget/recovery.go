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

// successionFile holds a copy of the ledger as of the last restore, claim or retirement. The audit
// log may have no record of those events, so the log alone could not replace a lost ledger.
const successionFile = "estate"

// OpenLedger reads the ledger in dir, falling back to its spare copy. If both are lost, the
// returned ledger rejects every charge, because an empty ledger would refund the spent budget. Call
// HoldIfLost next.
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

// repairSuccessionFile recreates a missing or damaged succession file from the intact ledger.
func (l *Ledger) repairSuccessionFile() {
	_, intact, err := l.successionCopy.Read()
	if !intact && l.saveSuccessionFile(l.state) == nil && err != nil {
		sealedfile.RecordRepair(l.successionCopy.Dir, successionFile, "recreated from the ledger")
	}
}

// saveSuccessionFile writes the succession file. It does nothing if the node has never restored
// rows or retired.
func (l *Ledger) saveSuccessionFile(s ledgerState) error {
	e := s.Succession
	if e.Successor == "" && len(e.Lifted)+len(e.Foreign) == 0 && !l.successionCopy.Exists() &&
		!slices.ContainsFunc(e.Holds, func(h Hold) bool { return !h.Lost }) {
		return nil
	}
	return l.successionCopy.WriteJSON(s)
}

// DisableMirror stops keeping a spare copy of the ledger, which halves the disk writes. It is meant
// for nodes without rows of their own, such as simulated nodes.
func (l *Ledger) DisableMirror() error {
	l.write = sealedfile.In(l.file.Dir, ledgerFile, l.file.Box).WriteJSON
	return l.file.RemoveSpare()
}

// HoldIfLost rebuilds a lost ledger from the succession file. It then places a Hold in the node's
// own name, so that the budget counts as spent until TrustLog lifts the hold. It does nothing if
// the ledger is intact. Set hasPaid if the node is known to have had a ledger, so that a missing
// file counts as lost.
func (l *Ledger) HoldIfLost(node string, key ed25519.PublicKey, today dp.Day, hasPaid bool) {
	unnamed := func(h Hold) bool { return h.Lost && h.Key == nil }
	if !slices.ContainsFunc(l.state.Succession.Holds, unnamed) && (!hasPaid || l.file.Exists()) {
		return
	}
	var s ledgerState
	e := &s.Succession
	if l.successionCopy.ReadJSON(&s) != nil { // treat the rows as if restored from an unknown node
		e.Holds = []Hold{{Until: today}}
	}
	// The audit log does not record what rows spent in another federation, so it cannot be used to
	// lift the holds on those rows.
	for _, h := range e.Foreign {
		e.put(Hold{Node: h.Node, Key: h.Key, Until: h.Until, Refused: "these rows came from another " +
			"federation, and the audit log does not show what they spent there"})
	}
	e.put(Hold{Node: node, Key: key, Until: today, Lost: true})
	l.state = s
	_ = l.write(l.state) // if this fails, the next start detects the loss again
}

// Loss returns an error if the node has lost its ledger and so does not know what it has spent.
// Otherwise it returns nil.
func (l *Ledger) Loss() *refusal.Error { return l.current().Succession.loss() }

func (e SuccessionState) loss() *refusal.Error {
	if !slices.ContainsFunc(e.Holds, func(h Hold) bool { return h.Lost }) {
		return nil
	}
	return refusal.New("the privacy ledger (the file named ledger) and its spare copy were lost. "+
		"The node cannot determine how much budget it has spent, so it declines all private jobs. To "+
		"use the spending recorded in the audit log, run choir node succeed --trust-log. Note that the "+
		"log does not show tasks that a coordinator omitted, or budget spent in another federation",
		reasons.LostLedger)
}
