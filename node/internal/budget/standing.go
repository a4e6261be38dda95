package budget

import (
	"bytes"

	"choir.example/privacy/audit"
)

// Standing says what restores and retirement have done to a node's budget.
type Standing struct {
	Successor string   `json:"successor,omitempty"` // the node has passed its ledger to this one
	Succeeded []string `json:"succeeded,omitempty"` // nodes whose spending it has inherited
	Holds     []Held   `json:"holds,omitempty"`
}

// Held says that the rows of some days count as spent, because they came from a backup.
type Held struct {
	From    string `json:"from,omitempty"` // the backup's node; empty if the backup does not say
	Own     bool   `json:"own,omitempty"`  // it is this node, whose ledger was older than the backup
	Lost    bool   `json:"lost,omitempty"` // its ledger was lost, so later days are held, too
	LastDay string `json:"last_day"`       // such as 2026-12-31; earlier days are held, too
	// the claim that waits for the coordinators: final, log or unspent; empty if there is none
	Claim   string `json:"claim,omitempty"`
	Refused string `json:"refused,omitempty"` // why the last claim has not succeeded
}

// Standing returns nil if there is nothing to tell.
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
