package view

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/oversight"
	"choir.example/node"
	"choir.example/privacy/audit"
)

// PrintBudget prints the privacy budget that a node has spent. It is used after a restore and after
// `choir node succeed`. It prints nothing for a node that has never participated in a private job.
func PrintBudget(w io.Writer, s *node.Spent, reader advice.Context) {
	if s == nil {
		return
	}
	if s.Epsilon > 0 {
		fmt.Fprintf(w, "privacy budget: the rows have already spent epsilon %s at delta %v, which "+
			"still counts\n",
			oversight.FormatEpsilon(s.Epsilon), s.Delta)
	}
	PrintLedgerState(w, s.Standing, reader)
}

// PrintLedgerState prints the restrictions on a node's participation in private jobs, and how to
// lift them. They arise when the node is restored from a backup or transfers its privacy ledger to
// a successor.
func PrintLedgerState(w io.Writer, s *node.Standing, reader advice.Context) {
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
		fmt.Fprintf(w, "  %s\n", holdHint(h).In(reader))
	}
}

func holdHint(h node.Hold) advice.Text {
	trust := advice.Choir("node succeed --trust-log")
	final := advice.Choir("node succeed --final-ledger FILE")
	// This command runs on another node, so it must not get the flags that select this one.
	retire := advice.Choir("node retire FILE --successor NAME").String()
	switch {
	case h.Claim != "":
		return advice.New("this restriction ends when the coordinators confirm the succession (",
			advice.Choir("node succeed"), "); while the node runs, it requests the confirmation every ",
			"minute")
	case h.From == "":
		return advice.New("fix: find the node that made the backup (NAME), and do one of these: ",
			"(1) run ", advice.Choir("node succeed --trust-log --from NAME"), " here; (2) run ", retire,
			" on NAME, then ", final, " here")
	case h.Own && h.Lost:
		return advice.New("fix: run ", trust)
	case h.Own:
		return advice.New("fix: this node's ledger is older than its backup; run ", trust)
	}
	return advice.New("fix: run ", retire, " on ", h.From, ", then ", final,
		" here; if that machine is lost, run ", advice.Choir("cluster revoke NODE", h.From),
		" and ", trust)
}
