package view

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/present/oversight"
	"choir.example/node"
	"choir.example/privacy/audit"
)

// PrintBudget prints the privacy budget that a node has spent. It is used after a restore and after
// `choir node succeed`. It prints nothing for a node that has never participated in a private job.
func PrintBudget(w io.Writer, s *node.Spent) {
	if s == nil {
		return
	}
	if s.Epsilon > 0 {
		fmt.Fprintf(w, "privacy budget: the rows have already spent epsilon %s at delta %v, which "+
			"still counts\n",
			oversight.FormatEpsilon(s.Epsilon), s.Delta)
	}
	PrintLedgerState(w, s.Standing)
}

// PrintLedgerState prints the restrictions on a node's participation in private jobs, and how to
// lift them. They arise when the node is restored from a backup or transfers its privacy ledger to
// a successor.
func PrintLedgerState(w io.Writer, s *node.Standing) {
	if s == nil {
		return
	}
	if s.Successor != "" {
		fmt.Fprintf(w, "this node has transferred its privacy ledger to %s and no longer participates "+
			"in private jobs\n", s.Successor)
	}
	if len(s.Succeeded) > 0 {
		fmt.Fprintf(w, "this node is the successor of %s and has inherited the budget spent there\n",
			strings.Join(s.Succeeded, ", "))
	}
	for _, h := range s.Holds {
		if h.Claim == audit.BasisUnspent {
			// These rows come from the backup of a node that has spent no privacy budget. Private
			// jobs can use them a few seconds after this node starts, so print no restriction.
			continue
		}
		if h.Lost {
			fmt.Fprintf(w, "the privacy budget of all rows is treated as exhausted, because the ledger of "+
				"%s was lost\n", h.From)
		} else {
			fmt.Fprintf(w, "the privacy budget of rows up to %s is treated as exhausted, because %s may "+
				"have spent more than its backup shows. A private job can use only later rows, and must set "+
				"a window to do so\n", h.LastDay,
				cmp.Or(h.From, "the old node"))
		}
		if h.Refused != "" {
			fmt.Fprintf(w, "  rejected: %s\n", h.Refused)
		}
		fmt.Fprintf(w, "  %s\n", holdHint(h))
	}
}

func holdHint(h node.Hold) string {
	switch {
	case h.Claim != "":
		return "this restriction ends when the coordinators confirm the succession (choir node " +
			"succeed); while the node runs, it requests the confirmation every minute"
	case h.From == "":
		return "fix: find the node that made the backup (NAME), and do one of these: (1) run choir " +
			"node succeed --trust-log --from NAME here; (2) run choir node retire on NAME, then choir " +
			"node succeed --final-ledger FILE here"
	case h.Own && h.Lost:
		return "fix: run choir node succeed --trust-log"
	case h.Own:
		return "fix: this node's ledger is older than its backup; run choir node succeed --trust-log"
	}
	return fmt.Sprintf("fix: run choir node retire on %s, then choir node succeed --final-ledger "+
		"FILE here; if that machine is lost, run choir cluster revoke %[1]s and choir node succeed "+
		"--trust-log",
		h.From)
}
