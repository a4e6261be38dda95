package node

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/audit"
)

// A node repairs a damaged file by restoring its spare copy or by regenerating it. If neither is
// possible, the file is lost. The node then disables the functions that depend on the file and
// keeps the others running. docs/reference/files.md lists the cases.

// Repaired records the repair of a damaged or missing file.
// See [choir.example/internal/sealedfile.Repaired].
type Repaired = sealedfile.Repaired

// damages returns an error for each kind of file damage that the node has not repaired. Each error
// has a detailed text for the node owner and a public text for the coordinators. The public text
// reveals neither the contents nor the number of damaged rows.
func (n *Node) damages() []*refusal.Error {
	all := []*refusal.Error{n.id.LostTrust(), n.witness.Loss(), n.orders.Behind(),
		n.lostTombstones(), n.trainer.Ledger.Loss()}
	if text := n.tables.Damage(); text != "" {
		rows := refusal.New(text, reasons.DataDamaged)
		rows.Cause = "stored rows are damaged"
		rows.Fix = advice.New("run ", advice.Choir("data list"), " to see which; ",
			advice.Choir("data repair"), " recovers the undamaged rows")
		all = append(all, rows)
	}
	if err := n.trainer.Records.Loss(); err != nil {
		all = append(all, refusal.New(err.Error(), reasons.LostMaskRecord))
	}
	return slices.DeleteFunc(all, func(d *refusal.Error) bool { return d == nil })
}

// damage returns a message for the node owner that describes all unrepaired file damage and how to
// fix it. It returns "" if nothing is damaged.
func (n *Node) damage() string {
	var texts []string
	for _, d := range n.damages() {
		texts = append(texts, d.Text)
	}
	return strings.Join(texts, ". Also, ")
}

// damageAlerts returns an alert for each kind of unrepaired file damage.
func (n *Node) damageAlerts() (all []Alert) {
	for _, d := range n.damages() {
		all = append(all, Alert{Code: overview.Damage, Text: cmp.Or(d.Cause, d.Text)}.WithFix(d.Fix))
	}
	return all
}

// publicDamage returns the message that the coordinators receive about the node's most serious file
// damage. It returns "" if nothing is damaged.
func (n *Node) publicDamage() string {
	if all := n.damages(); len(all) > 0 {
		return all[0].Public.Sentence()
	}
	return ""
}

// lostTombstones returns an error if the tables have lost their tombstones, and nil otherwise. The
// error's text for the coordinators states only that data is damaged. Mentioning tombstones would
// reveal that this node has erased a customer.
func (n *Node) lostTombstones() *refusal.Error {
	if err := n.tables.LostTombstones(); err != nil {
		lost := refusal.New(err.Error(), reasons.DataDamaged)
		lost.Cause = "the node has lost its list of erased customers, and neither accepts rows nor trains"
		lost.Fix = advice.New("stop the node, remove the files that ", advice.Choir("node status"),
			" names, run ", advice.Choir("data erase --owner CUSTOMER"),
			" for each customer who was erased on this node, then start the node")
		return lost
	}
	return nil
}

// damageToReleases returns an error if a damaged or lost file prevents the node from installing
// releases, and nil otherwise.
func (n *Node) damageToReleases() *refusal.Error {
	if n.orders.LacksRecalls() {
		return cmp.Or(n.id.LostTrust(), n.witness.Loss(), n.orders.Behind())
	}
	return cmp.Or(n.id.LostTrust(), n.witness.Loss())
}

// damageToTrust returns an error if a damaged or lost file prevents the node from acting on the
// audit record r. For an erasure or recall order, only the file that lists the trusted coordinators
// matters. A node must obey a recall even if it has lost other files, such as its saved log heads.
// For any other record, the result is that of damageToReleases.
func (n *Node) damageToTrust(r audit.Record) *refusal.Error {
	if _, isOrder := r.(*audit.Order); isOrder {
		return n.id.LostTrust()
	}
	return n.damageToReleases()
}

// damageToTraining returns an error if a damaged or lost file prevents the node from running any
// task, and nil otherwise.
func (n *Node) damageToTraining() *refusal.Error {
	return cmp.Or(n.damageToReleases(), n.orders.Behind(), n.lostTombstones())
}

// logDamage logs recent repairs and all unrepaired damage.
func (n *Node) logDamage() {
	for _, m := range sealedfile.Repairs(n.cfg.Dir) {
		n.deps.Log.Warn("a damaged file was repaired; check the disk", "file", m.File, "how", m.How,
			"at", m.Time)
	}
	for _, d := range n.damages() {
		n.deps.Log.Error("the node has damaged files", "reason", d.Text)
	}
}
