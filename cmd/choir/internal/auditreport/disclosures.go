package auditreport

import (
	"fmt"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/protocol/alertcode"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
)

// OutsideRounds is the section of the report on what nodes may send besides their training updates,
// such as live metrics. It can only state what was permitted, based on the officers' policy and the
// rounds in the audit log. The log does not record what nodes actually sent or how they were
// configured.
type OutsideRounds struct {
	Disclosures []Disclosure `json:"disclosures"`
	// SwitchedOff lists the conditions under which nodes stop sending the information in
	// Disclosures.
	SwitchedOff []string `json:"switched_off"`

	// Allowed is true if the officers' policy allowed nodes to send the information in Disclosures
	// at some time in the report's date range. Forbidden is true if the policy forbade it at some
	// time. Both are true if the policy changed.
	Allowed   bool `json:"allowed"`
	Forbidden bool `json:"forbidden"`
	// Changes lists the policy decisions that allowed or forbade sending the information in
	// Disclosures, up to the report's last day.
	Changes []Event `json:"changes"`
	// ProtectedNodes lists the nodes that had sent an update in a masked or private round by the
	// report's last day. These nodes no longer send the information in Disclosures.
	// Devices are omitted, because they never send it.
	ProtectedNodes []string `json:"protected_nodes"`
	// Always describes the information that nodes keep sending even after they have stopped sending
	// the items in `Disclosures`.
	Always string `json:"always"`

	// forbids is true if the policy, as of the record being read, forbids sending the information
	// in Disclosures.
	forbids bool
	// devices and named are true once a device or a named node has enrolled.
	devices, named bool
}

// Disclosure is one kind of information that nodes send without secure aggregation or noise.
type Disclosure struct {
	Name    string `json:"name"`
	Content string `json:"content"`
	// Manual is true if the owner sends the information by hand, so that nothing switches it off.
	Manual bool `json:"manual,omitempty"`
}

func newOutsideRounds() OutsideRounds {
	return OutsideRounds{
		Disclosures: []Disclosure{
			{Name: "Live metrics",
				Content: "A released model's metric on the node's new rows, and the number of those " +
					"rows and of their groups, such as orders. A node sends at most one rounded value a day, " +
					"and each value covers at least 50 outcomes."},
			{Name: "Drift",
				Content: "The names of columns whose distribution has shifted or differs from the rest of " +
					"the federation, with the direction, approximate size and day of the shift. This includes " +
					"whether a column is empty or constant in requests. No column values are sent."},
			{Name: "Import times",
				Content: "For each table: when the last import ran, when new rows last arrived and " +
					"when an import was last rejected (all to the hour). Also the kind of rejection and the " +
					"usual interval between imports."},
			{Name: "Canary counts",
				Content: "During a canary rollout: exact counts of requests and failures, and " +
					"response times. Also the number of correct predictions and their loss, updated in steps of " +
					"at least 10 outcomes."},
			{Name: "Query results",
				Content: "Exact counts, sums and histograms over groups of at least 10 customers, or " +
					"at least 10 rows if the rows have no customer id. Sent only if the node owner sets " +
					"queries: exact. This report lists each query under Jobs."},
			{Name: "Trainer errors",
				Content: "The last lines of output from a failed external trainer, which may " +
					"contain rows. Sent only if the node owner enables share_errors."},
			{Name: "Value proposals",
				Content: "New categories or items that at least 10 customers have, or 10 rows if " +
					"the rows have no customer id. Sent only for columns that both the node owner and a plain " +
					"job's terms mark as shareable. Added values stay in the audit log and cannot be erased."},
			{Name: "Drafts", Manual: true,
				Content: "A draft schema shows a party's column names, ranges, categories, items and " +
					"classes, which then reach all parties in invitations and releases. A listed value " +
					"needs 3 customers, or else 3 groups or 3 rows, unless the owner declares the column's " +
					"values public. Schemas that are hand-written, drafted by choir try or older than " +
					"version 6 can list the values of a single customer. " +
					"Owners send drafts by hand, so no policy or setting stops them, epsilon does not " +
					"cover them, and erasures do not change them."},
		},
		SwitchedOff: []string{
			"If an officer caps epsilon or requires secure aggregation, a node stops sending all of the " +
				"above as soon as it receives that policy. Nodes before version 5 still send canary counts.",
			"A node permanently stops sending all of the above from its first differentially " +
				"private round. A masked round stops them for its table and that table's copies, " +
				"until no masked job uses the table and the node sends a plain update on it.",
			"A masked node instead reports its open alerts as codes, with the table or model: " +
				strings.Join(alertcode.All(), ", ") + ". A privacy budget, a cap on epsilon or " +
				"report: false stops them. A node that was masked before version 7 sends them " +
				"only if its owner agrees.",
			"A node owner can disable all of the above with report: false, or with a node policy that " +
				"requires secure aggregation or differential privacy. The audit log does not show these " +
				"settings.",
			"For a release from a masked or differentially private job, live metrics, drift and canary " +
				"counts stay on the node. Nodes before version 5 still send canary counts.",
			"Nodes may still hold live metrics and canary counts from the time when reporting was " +
				"disabled. They send these once the policy is lifted or report: false is removed.",
		},
		Always: "Every node reports its version, the releases that it has verified, why it declines a " +
			"task, whether its files are damaged or its disk is nearly full, and when its training hours " +
			"start. If a node keeps an older release because the new one performed worse on its rows, it " +
			"reports that too. This last report is not sent if the node's rows are protected or an " +
			"officer's policy forbids it. In the evaluation rounds of a job without differential " +
			"privacy, a node also sends its number of validation rows per class or item, and its number " +
			"of groups. With secure aggregation, coordinators see only sums of these.",
		Changes: []Event{}, ProtectedNodes: []string{},
	}
}

// readOutsideRounds updates the report's OutsideRounds section from one audit record. It tracks
// whether the policy forbids nodes to send information such as live metrics. It also notes which
// nodes have trained in masked or private rounds. Call it after the builder's other read methods
// have processed the record.
func (r *builder) readOutsideRounds(record audit.Record) {
	o := &r.OutsideRounds
	forbids := r.policy != nil && r.policy.Epsilon != "" || r.requiredMasks != audit.Masks{}
	switch {
	case forbids && !o.forbids:
		r.add(&o.Changes, "disabled by the policy")
	case !forbids && o.forbids:
		r.add(&o.Changes, "allowed again by the policy")
	}
	o.forbids = forbids
	if r.inPeriod {
		o.recordPolicy()
	}
	if e, ok := record.(*audit.Enrolled); ok {
		o.devices, o.named = o.devices || device.IsName(e.Node), o.named || !device.IsName(e.Node)
	}
	batch, ok := record.(*audit.BatchAccepted)
	if !ok {
		return
	}
	if j := r.jobs[batch.Job]; j.Masks != nil || j.Privacy != nil {
		for _, u := range batch.Accepted {
			if !device.IsName(u.Node) {
				o.ProtectedNodes = insertSorted(o.ProtectedNodes, u.Node)
			}
		}
	}
}

// recordPolicy sets o.Allowed or o.Forbidden to true, according to the current policy. It is called
// for each policy that was in force during the report's date range.
func (o *OutsideRounds) recordPolicy() {
	o.Allowed, o.Forbidden = o.Allowed || !o.forbids, o.Forbidden || o.forbids
}

// addDevices notes that the section does not apply to devices, if any have enrolled.
func (o *OutsideRounds) addDevices() {
	if o.devices {
		o.SwitchedOff = append(o.SwitchedOff, "Devices never send any of the above, so the list of "+
			"nodes below omits them.")
	}
}

func (o *OutsideRounds) finding() Finding {
	const metrics = "live metrics, drift, import times and canary counts"
	f := Finding{Topic: "Metrics", Section: "outside"}
	if o.devices && !o.named {
		f.Text = "All nodes are devices, which never send " + metrics + "."
		return f
	}
	if !o.Allowed {
		f.Text = "The policy prohibited nodes from sending " + metrics + " throughout the period. " +
			"Nodes before version 5 still send canary counts."
		return f
	}
	f.Text = "Outside rounds, nodes were allowed to send " + metrics
	if o.Forbidden {
		f.Text += " for part of the period"
	}
	f.Text += "."
	if n := len(o.ProtectedNodes); n > 0 {
		f.Text += fmt.Sprintf(" Reporting stopped on %s after a masked or differentially private round.",
			format.Count(n, "node"))
	}
	return f
}
