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

// Held describes a hold: the budget of the rows up to LastDay counts as spent, because the rows
// were restored from a backup.
type Held struct {
	From string `json:"from,omitempty"` // the node that made the backup; empty if unknown
	// Own is true if this node made the backup itself, but its ledger was older than the backup.
	Own     bool   `json:"own,omitempty"`
	Lost    bool   `json:"lost,omitempty"` // the ledger was lost, so later days are also held
	LastDay string `json:"last_day"`       // such as 2026-12-31; earlier days are also held
	// Claim is the basis of the claim that awaits the coordinators' decision: final, log or
	// unspent. It is empty if there is no claim.
	Claim   string `json:"claim,omitempty"`
	Refused string `json:"refused,omitempty"` // why the last claim was rejected
}

// Standing returns the node's holds and successions. It returns nil if there are none.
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
