package auditreport

import (
	"fmt"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// OutsideRounds says what nodes may send beside the updates of training jobs. The log has the
// officers' policy and the rounds, but neither these reports nor the settings of nodes.
type OutsideRounds struct {
	Disclosures []Disclosure `json:"disclosures"`
	SwitchedOff []string     `json:"switched_off"` // the conditions that stop them

	// whether the officers' policy allowed them at some time of the period, and forbade them
	Allowed   bool `json:"allowed"`
	Forbidden bool `json:"forbidden"`
	// the decisions that changed this, up to the period's end
	Changes []Event `json:"changes"`
	// nodes that have sent an update in a masked or private round, up to the period's end
	ProtectedNodes []string `json:"protected_nodes"`
	Always         string   `json:"always"` // what no condition stops

	forbids bool // the policy at the present record
}

// Disclosure is one kind of information that leaves nodes without masks or noise.
type Disclosure struct {
	Name    string `json:"name"`
	Content string `json:"content"`
}

func newOutsideRounds() OutsideRounds {
	return OutsideRounds{
		Disclosures: []Disclosure{
			{"Live quality", "A released model's metric on the node's new rows, and their number. " +
				"At most one rounded value a day, each over at least 50 outcomes."},
			{"Drift", "The names of columns whose values have shifted or differ from the " +
				"federation's, with the direction, the rough size and the day. No values."},
			{"Import times", "For each table, the hours of the last import, the last rows and the " +
				"last refusal, the kind of that refusal, and the usual gap between imports."},
			{"Canary counts", "While some nodes try a release: exact counts of requests and " +
				"failures, and response times. In steps of at least 10 outcomes, how many predictions " +
				"were right, and their loss."},
			{"Query answers", "Exact counts, sums and histograms over groups of at least 10 owners, " +
				"or 10 rows without owners. Only with the owner's queries: exact. This report lists " +
				"each query among the jobs."},
			{"Trainer errors", "The last lines of a failed external trainer, which may contain rows. " +
				"Only with the owner's share_errors."},
		},
		SwitchedOff: []string{
			"An officer's cap on epsilon or requirement of masks stops all of them, once a node has " +
				"heard of it. Nodes before version 5 still send canary counts.",
			"A node stops all of them permanently with its first masked or private round.",
			"An owner stops all of them with report: false, or with a policy that requires masks or " +
				"differential privacy. The log does not show these settings.",
			"Live quality, drift and canary counts of a release from a masked or private job stay on " +
				"the node, with the same exception for nodes before version 5.",
			"When a policy or report: false ends, nodes send the live quality and canary counts that " +
				"they still hold from that time.",
		},
		Always: "Every node reports its version, the releases that it has verified, why it declines " +
			"a task, whether its files are damaged or its disk is nearly full, and when its hours " +
			"begin. Unless it protects its rows or an officer's policy forbids it, it also reports " +
			"that it kept an older release because the new one did worse on its rows.",
		Changes: []Event{}, ProtectedNodes: []string{},
	}
}

// readOutsideRounds follows the policy and the nodes. The other readers must have seen the record.
func (r *builder) readOutsideRounds(record audit.Record) {
	o := &r.OutsideRounds
	forbids := r.policy != nil && r.policy.Epsilon != "" || r.requiredMasks != audit.Masks{}
	switch {
	case forbids && !o.forbids:
		r.add(&o.Changes, "switched off by the policy")
	case !forbids && o.forbids:
		r.add(&o.Changes, "allowed again by the policy")
	}
	o.forbids = forbids
	if r.inPeriod {
		o.recordPolicy()
	}
	batch, ok := record.(*audit.BatchAccepted)
	if !ok {
		return
	}
	if j := r.jobs[batch.Job]; j.Masks != nil || j.Privacy != nil {
		for _, u := range batch.Accepted {
			o.ProtectedNodes = insertSorted(o.ProtectedNodes, u.Node)
		}
	}
}

// recordPolicy notes that the present policy was in force at some time of the period.
func (o *OutsideRounds) recordPolicy() {
	o.Allowed, o.Forbidden = o.Allowed || !o.forbids, o.Forbidden || o.forbids
}

func (o *OutsideRounds) finding() Finding {
	const metrics = "live quality, drift, import times and canary counts"
	f := Finding{Topic: "Metrics", Section: "outside"}
	if !o.Allowed {
		f.Text = "The policy forbade nodes to send " + metrics + " throughout the period. " +
			"Nodes before version 5 still send canary counts."
		return f
	}
	f.Text = "Outside rounds, nodes could send " + metrics
	if o.Forbidden {
		f.Text += " for part of the period"
	}
	f.Text += "."
	if n := len(o.ProtectedNodes); n > 0 {
		f.Text += fmt.Sprintf(" Masked or private rounds ended that for %s.", format.Count(n, "node"))
	}
	return f
}
