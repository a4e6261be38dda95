package node

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/audit"
)

// A node mends a damaged file from its spare, or makes it again. What it can do neither way is
// lost. It then stops whatever the file guarded, and goes on with the rest.
// docs/reference/files.md lists the cases.

// Mended says that a damaged or missing file was mended.
type Mended = sealedfile.Mended

// damages returns all damage that the node has not mended. No public text depends on what rows
// hold, or on how many are damaged.
func (n *Node) damages() []*refusal.Error {
	all := []*refusal.Error{n.id.LostTrust(), n.witness.Loss(), n.orders.Behind(),
		n.lostTombstones(), n.trainer.Ledger.Loss()}
	if text := n.tables.Damage(); text != "" {
		all = append(all, refusal.New(text, reasons.DataDamaged))
	}
	if err := n.trainer.Records.Loss(); err != nil {
		all = append(all, refusal.New(err.Error(), reasons.LostMaskRecord))
	}
	return slices.DeleteFunc(all, func(d *refusal.Error) bool { return d == nil })
}

// damage describes all damage and its cures to the owner. It is empty if there is none.
func (n *Node) damage() string {
	var texts []string
	for _, d := range n.damages() {
		texts = append(texts, d.Text)
	}
	return strings.Join(texts, ". Also, ")
}

// publicDamage names the worst damage to the coordinators. It is empty if there is none.
func (n *Node) publicDamage() string {
	if all := n.damages(); len(all) > 0 {
		return all[0].Public.Sentence()
	}
	return ""
}

// lostTombstones is nil unless the tables have lost them. That there were any tells that a
// customer was erased, so the coordinators hear only what they hear of any damage to the data.
func (n *Node) lostTombstones() *refusal.Error {
	if err := n.tables.LostTombstones(); err != nil {
		return refusal.New(err.Error(), reasons.DataDamaged)
	}
	return nil
}

// damageToReleases returns the damage that keeps the node from taking releases, or nil.
func (n *Node) damageToReleases() *refusal.Error {
	if n.orders.LacksRecalls() {
		return cmp.Or(n.id.LostTrust(), n.witness.Loss(), n.orders.Behind())
	}
	return cmp.Or(n.id.LostTrust(), n.witness.Loss())
}

// damageToTrust returns the damage that keeps the node from acting on a record of the log, or nil.
// Orders need only trusted coordinators: a node without its heads must still obey a recall.
func (n *Node) damageToTrust(r audit.Record) *refusal.Error {
	if _, isOrder := r.(*audit.Order); isOrder {
		return n.id.LostTrust()
	}
	return n.damageToReleases()
}

// damageToTraining returns the damage that keeps the node from all tasks, or nil.
func (n *Node) damageToTraining() *refusal.Error {
	return cmp.Or(n.damageToReleases(), n.orders.Behind(), n.lostTombstones())
}

// logDamage tells what was mended lately, and what is lost.
func (n *Node) logDamage() {
	for _, m := range sealedfile.Repairs(n.cfg.Dir) {
		n.deps.Log.Warn("a damaged file was mended; check the disk", "file", m.File, "how", m.How,
			"at", m.Time)
	}
	for _, d := range n.damages() {
		n.deps.Log.Error("the node is damaged", "reason", d.Text)
	}
}
