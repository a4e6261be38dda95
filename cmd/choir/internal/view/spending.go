package view

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/job/protect"
	"choir.example/internal/present/oversight"
	"choir.example/internal/protocol/device"
	"choir.example/node"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// WarnIfWeak prints a warning if epsilon and delta give only a weak privacy guarantee.
func WarnIfWeak(w io.Writer, epsilon, delta float64) {
	if why := protect.WeakGuaranteeWarning(epsilon, delta); why != "" {
		fmt.Fprintln(w, "choir: warning:", why)
	}
}

// Spending is the privacy budget that all private jobs have spent on one node's rows, according to
// the coordinators' ledger. The ledger may track the rows of each day separately. Epsilon is then
// the highest value of any day.
type Spending struct {
	Node    string  `json:"node"`
	Epsilon float64 `json:"epsilon"`
	// NewRows is the epsilon that applies to rows that arrive in the future, and to rows from days
	// that Periods does not list.
	NewRows float64            `json:"epsilon_of_new_rows"`
	Periods []node.SpentPeriod `json:"periods,omitempty"`
}

func spentPeriod(w dp.Window, epsilon float64) node.SpentPeriod {
	return node.SpentPeriod{First: w.From.String(), Last: (w.To - 1).String(), Epsilon: epsilon}
}

// SpendingOfStatus returns a node's spending as a coordinator reports it.
func SpendingOfStatus(n *choirv1.NodeStatus) Spending {
	v := Spending{Node: n.Name, Epsilon: n.Epsilon, NewRows: n.Epsilon}
	for _, p := range n.Periods {
		w := dp.Window{From: dp.Day(p.FromDay), To: dp.Day(p.ToDay)}
		v.NewRows, v.Periods = n.EpsilonOfNewRows, append(v.Periods, spentPeriod(w, p.Epsilon))
	}
	return v
}

// SpendingOfReport returns the spending of all nodes as the verified audit log shows it.
func SpendingOfReport(r audit.Report) []Spending {
	all := []Spending{}
	for _, s := range r.Spending {
		v := Spending{Node: s.Node, Epsilon: s.Epsilon, NewRows: s.Base}
		for _, p := range s.Periods {
			v.Periods = append(v.Periods, spentPeriod(p.Window, p.Epsilon))
		}
		all = append(all, v)
	}
	return all
}

// DescribeMaxSpending describes the node that has spent the most privacy budget, with its spending
// by period. It returns "" if no node has spent any.
func DescribeMaxSpending(all []Spending, delta float64) string {
	var highest Spending
	for _, v := range all {
		if v.Epsilon > highest.Epsilon {
			highest = v
		}
	}
	if highest.Epsilon == 0 {
		return ""
	}
	text := fmt.Sprintf("%s has spent the most privacy budget: epsilon %s at delta %v", highest.Node,
		oversight.FormatEpsilon(highest.Epsilon), delta)
	lines := append([]string{text}, DescribePeriods(highest)...)
	if slices.ContainsFunc(all, func(v Spending) bool { return device.IsName(v.Node) }) {
		lines = append(lines, oversight.DeviceTotalsNote)
	}
	return strings.Join(lines, "\n")
}

// DescribePeriods describes how much privacy budget the nodes have spent on rows from different
// days. Nodes with identical values share a line.
func DescribePeriods(all ...Spending) (lines []string) {
	var texts []string
	nodes := map[string][]string{}
	for _, v := range all {
		if len(v.Periods) == 0 {
			continue
		}
		top := max(0, slices.IndexFunc(v.Periods,
			func(p node.SpentPeriod) bool { return p.Epsilon == v.Epsilon }))
		newest := v.Periods[len(v.Periods)-1]
		text := fmt.Sprintf("rows from %s have spent epsilon %s, rows from %s have spent %s, and "+
			"later rows start at %s",
			v.Periods[top].First, oversight.FormatEpsilon(v.Epsilon), newest.Last,
			oversight.FormatEpsilon(newest.Epsilon), oversight.FormatEpsilon(v.NewRows))
		if nodes[text] = append(nodes[text], v.Node); len(nodes[text]) == 1 {
			texts = append(texts, text)
		}
	}
	for _, text := range texts {
		lines = append(lines, strings.Join(nodes[text], ", ")+": "+text)
	}
	if len(lines) > 0 {
		lines = append(lines, "use -o json to list every day for every node")
	}
	return lines
}
