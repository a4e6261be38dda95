package budget

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// successionFile is the name of a file that holds a copy of the ledger. The copy is updated when
// the node restores rows, takes over another node's spending, or retires. The audit log may have no
// record of these events, so the file is needed to rebuild a lost ledger.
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

// repairSuccessionFile recreates the ledger's backup copy (see successionFile) from the intact
// ledger, if that copy is missing or damaged.
func (l *Ledger) repairSuccessionFile() {
	_, intact, err := l.successionCopy.Read()
	if !intact && l.saveSuccessionFile(l.state) == nil && err != nil {
		sealedfile.RecordRepair(l.successionCopy.Dir, successionFile, "recreated from the ledger")
	}
}

// saveSuccessionFile writes the ledger's backup copy (see successionFile). It does nothing if the
// node has never restored rows or retired.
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

// HoldIfLost recovers from a lost ledger, and does nothing if the ledger is intact. It rebuilds as
// much as it can from the copy in successionFile. That copy may lack recent spending, so HoldIfLost
// also blocks private jobs with a Hold. The Hold lasts until the node owner accepts the spending
// shown in the audit log (see TrustLog).
//
// Set hasPaid if the node is known to have spent privacy budget. A missing ledger file is then
// treated as lost rather than as empty.
func (l *Ledger) HoldIfLost(node string, key ed25519.PublicKey, today dp.Day, hasPaid bool) {
	unnamed := func(h Hold) bool { return h.Lost && h.Key == nil }
	if !slices.ContainsFunc(l.state.Succession.Holds, unnamed) && (!hasPaid || l.file.Exists()) {
		return
	}
	var s ledgerState
	e := &s.Succession
	// If the ledger's backup copy is also unreadable, the node cannot tell where its rows came
	// from. Treat them as rows restored from an unknown node, which private jobs may not use.
	if l.successionCopy.ReadJSON(&s) != nil {
		e.Holds = []Hold{{Until: today}}
	}
	// Some rows may have come from another federation. This federation's audit log does not show
	// how much privacy budget those rows spent there, so block private jobs from using them.
	for _, h := range e.Foreign {
		e.put(Hold{Node: h.Node, Key: h.Key, Until: h.Until, Refused: "these rows came from another " +
			"federation, and the audit log does not show what they spent there"})
	}
	e.put(Hold{Node: node, Key: key, Until: today, Lost: true})
	l.state = s
	// A write error is harmless here, because the node then detects the lost ledger again at its
	// next start.
	_ = l.write(l.state)
}

// Loss returns an error if the node has lost its ledger and so does not know what it has spent.
// Otherwise it returns nil.
func (l *Ledger) Loss() *refusal.Error { return l.current().Succession.loss() }

func (e SuccessionState) loss() *refusal.Error {
	if !slices.ContainsFunc(e.Holds, func(h Hold) bool { return h.Lost }) {
		return nil
	}
	return refusal.New("the privacy ledger (the file named ledger) and its spare copy were lost. "+
		"The node cannot determine how much budget it has spent, so it declines all private jobs",
		reasons.LostLedger).WithFix("to use the spending recorded in the audit log, run ",
		advice.Choir("node succeed --trust-log"), ". Note that the log does not show tasks that a ",
		"coordinator omitted, or budget spent in another federation")
}
