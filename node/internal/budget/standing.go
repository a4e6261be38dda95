package budget

import (
	"bytes"

	"choir.example/privacy/audit"
)

// Standing describes how restores and retirement have affected a node's privacy budget.
type Standing struct {
	Successor string   `json:"successor,omitempty"` // the node to which the ledger was transferred
	Succeeded []string `json:"succeeded,omitempty"` // nodes whose spending this node has inherited
	Holds     []Held   `json:"holds,omitempty"`
}

// Held reports, for the node's status, that the privacy budget of some rows is blocked (see Hold).
// These rows arrived on or before LastDay and were restored from a backup. Their budget is treated
// as exhausted until the amount that was really spent is known.
type Held struct {
	From string `json:"from,omitempty"` // the node that made the backup; empty if unknown
	// Own is true if the node restored its own backup, and the ledger in the backup was newer than
	// the ledger on disk. The ledger on disk may then be missing some spending.
	Own bool `json:"own,omitempty"`
	// Lost is true if the node's ledger was lost. The budget of rows that arrive after LastDay is
	// then blocked too.
	Lost bool `json:"lost,omitempty"`
	// LastDay is a date such as 2026-12-31. Rows that arrived on or before this day have their
	// privacy budget blocked.
	LastDay string `json:"last_day"`
	// Claim is set while the node is asking the coordinators to unblock its privacy budget. It
	// names the evidence of how much the node that made the backup had spent. The values are
	// "final" (that node's signed final ledger), "log" (the audit log) and "unspent" (it spent
	// nothing).
	Claim string `json:"claim,omitempty"`
	// Refused is the reason why the last request to unblock the budget was rejected.
	Refused string `json:"refused,omitempty"`
}

// Standing reports how restores and retirement have affected the node's privacy budget. It lists
// the rows whose budget is blocked, the nodes whose spending this node has inherited, and this
// node's successor. It returns nil if there is nothing to report.
func (k *Succession) Standing() *Standing {
	e := k.Read().Succession
	if e.Successor == "" && len(e.Holds)+len(e.Lifted) == 0 {
		return nil
	}
	s := &Standing{Successor: e.Successor}
	for _, h := range e.Lifted {
		if r := decodeClaim(h.Claim); r != nil {
			s.Succeeded = union(s.Succeeded, []string{r.From})
		}
	}
	for _, h := range e.Holds {
		r := k.claimOf(h)
		if r == nil {
			r = &audit.Succeeded{Succession: audit.Succession{From: h.Node}}
		}
		s.Holds = append(s.Holds, Held{From: r.From, Own: bytes.Equal(h.Key, k.public()),
			Lost: h.Lost, LastDay: h.Until.String(), Claim: r.Basis, Refused: h.Refused})
	}
	return s
}
