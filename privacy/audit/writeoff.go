package audit

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
)

// checkNamed checks the list of nodes in a WrittenOff record. That record is written after a
// restore from a backup, and charges privacy budget for rounds that may have been lost. From
// protocol version 4 on, the record must list every node that the job may invite.
//
// The audit log does not contain node labels, so the list cannot be fully checked for a job that
// selects nodes by label. For such a job, the record may omit nodes that the job has never charged.
// checkNamed remembers the omitted nodes, and checkExempt rejects later rounds that invite them.
func (h *history) checkNamed(j *jobHistory, r *WrittenOff) error {
	if !protocol.NamedWriteOffs.In(h.protocol) {
		return nil
	}
	spared := maps.Clone(h.nodes)
	maps.DeleteFunc(spared, func(node string, _ *Enrolled) bool {
		return h.revoked[node] || device.IsName(node) != j.terms.forDevices()
	})
	for _, node := range r.Nodes {
		delete(spared, node)
	}
	scope := j.terms.Scope
	for _, node := range slices.Sorted(maps.Keys(spared)) {
		if !scope.IsZero() && len(scope.Where) == 0 || h.wasInvited(r.Job, node) {
			return fmt.Errorf("the privacy charge for job %s after a restore omits node %s, although the "+
				"job may invite that node",
				r.Job, node)
		}
	}
	for node, enrolled := range spared {
		set(&j.exempt, node, enrolled)
	}
	return nil
}

// wasInvited reports whether a node is known to match a private job's label selector. This is the
// case if the job has already charged privacy budget to the node, with two exceptions:
//
//   - The node has re-enrolled, so its labels may have changed.
//   - The node took over another node's rows, so it may have inherited the charges.
func (h *history) wasInvited(job, node string) bool {
	_, paid := h.ledger.Accounts[job].Paid[node]
	return paid && !h.enrolledAgain[node] &&
		!slices.ContainsFunc(h.ledger.Successions, func(s Succession) bool { return s.Node == node })
}

// checkExempt rejects a round that invites a node which is missing from the job's WrittenOff
// record. That record is written after a restore from a backup, and charges privacy budget for
// rounds that may have been lost. A node that is missing from it was not charged, so the job must
// not use that node. The restriction ends when the node re-enrols.
func (h *history) checkExempt(j *jobHistory, r *RoundOpened) error {
	for _, node := range r.Cohort {
		if was := j.exempt[node]; was != nil && was == h.nodes[node] {
			return fmt.Errorf("the round invites node %s, which was not charged for the rounds that may "+
				"have been lost in a restore", node)
		}
	}
	return nil
}
