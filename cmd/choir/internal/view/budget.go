package view

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"choir.example/node"
	"choir.example/privacy/audit"
)

// PrintBudget prints the privacy spending after a restore or a claim. It prints nothing for a node
// that has never been in a private job.
func PrintBudget(w io.Writer, s *node.Spent) {
	if s == nil {
		return
	}
	if s.Epsilon > 0 {
		fmt.Fprintf(w, "privacy budget: the rows keep their spending, epsilon %.2f at delta %v\n",
			s.Epsilon, s.Delta)
	}
	PrintLedgerState(w, s.Standing)
}

// PrintLedgerState says what restores and retirement mean for private jobs, and what to do about
// it.
func PrintLedgerState(w io.Writer, s *node.Standing) {
	if s == nil {
		return
	}
	if s.Successor != "" {
		fmt.Fprintf(w, "has passed its ledger to %s, and takes part in no private job\n", s.Successor)
	}
	if len(s.Succeeded) > 0 {
		fmt.Fprintf(w, "has succeeded %s, whose spending it carries\n", strings.Join(s.Succeeded, ", "))
	}
	for _, h := range s.Holds {
		if h.Claim == audit.BasisUnspent {
			continue // a matter of seconds once the node runs
		}
		if h.Lost {
			fmt.Fprintf(w, "all rows count as spent, because the ledger of %s was lost\n", h.From)
		} else {
			fmt.Fprintf(w, "rows up to %s count as spent, because %s may have spent more than its "+
				"backup shows; private jobs get only later rows, by a window\n", h.LastDay,
				cmp.Or(h.From, "the old node"))
		}
		if h.Refused != "" {
			fmt.Fprintf(w, "  refused: %s\n", h.Refused)
		}
		fmt.Fprintf(w, "  %s\n", holdHint(h))
	}
}

func holdHint(h node.Hold) string {
	switch {
	case h.Claim != "":
		return "this ends when the coordinators agree; the node asks them each minute while it runs"
	case h.From == "":
		return "cure: choir node succeed --trust-log --from NAME, with the node that made the backup; " +
			"or --final-ledger FILE, from choir node retire there"
	case h.Own && h.Lost:
		return "cure: choir node succeed --trust-log"
	case h.Own:
		return "cure: this node's ledger is older than its backup; choir node succeed --trust-log"
	}
	return fmt.Sprintf("cure: choir node retire on %s, and here choir node succeed --final-ledger "+
		"FILE; if that machine is lost, choir cluster revoke %[1]s and choir node succeed --trust-log",
		h.From)
}
