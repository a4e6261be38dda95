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

// Held is an entry in the node's status. It reports that the privacy budget of some rows is blocked
// (see Hold). These rows arrived on or before LastDay and were restored from a backup. Their budget
// is treated as exhausted until the node learns how much of it was really spent.
type Held struct {
	From string `json:"from,omitempty"` // the node that made the backup; empty if unknown
	// Own is true if the node restored its own backup, and the backup's privacy ledger was newer
	// than the ledger on disk. The ledger on disk may then omit some of the budget that was spent.
	Own bool `json:"own,omitempty"`
	// Lost is true if the node's privacy ledger was lost. In that case the privacy budget is
	// blocked for all rows, even those that arrive after LastDay.
	Lost bool `json:"lost,omitempty"`
	// LastDay is a date such as 2026-12-31. Rows that arrived on or before this day have their
	// privacy budget blocked.
	LastDay string `json:"last_day"`
	// Claim is set while the node is asking the coordinators to unblock its privacy budget. The
	// request must show how much budget was spent by the node that made the backup. Claim names the
	// evidence:
	//
	//   - "final": that node's signed final ledger
	//   - "log": the audit log
	//   - "unspent": that node spent nothing
	Claim string `json:"claim,omitempty"`
	// Refused is the reason why the last request to unblock the budget was rejected.
	Refused string `json:"refused,omitempty"`
}

// Standing reports how restoring backups and retiring nodes have affected this node's privacy
// budget. It returns nil if there is nothing to report. The report lists:
//
//   - the rows whose budget is blocked
//   - the nodes whose spending this node has inherited
//   - the node to which this node's ledger was transferred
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
