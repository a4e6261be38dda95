package audit

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
)

// checkNamed checks the list of nodes in a WrittenOff record. After a restore from a backup, such a
// record charges privacy budget for rounds that may have run since the backup. From protocol
// version 4 on, it must list every node that the job may invite.
//
// The audit log does not contain node labels, so it cannot show which nodes match a job's label
// selector. For a job with a selector, the record may therefore omit a node that the job has never
// charged. checkNamed remembers the omitted nodes, and checkExempt rejects later rounds that invite
// them.
func (h *history) checkNamed(j *jobHistory, r *WrittenOff) error {
	if !protocol.NamedWriteOffs.In(h.protocol) {
		return nil
	}
	spared := maps.Clone(h.nodes)
	maps.DeleteFunc(spared, func(node string, _ *Enrolled) bool { return h.revoked[node] })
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

// wasInvited reports whether a node is known to match a private job's label selector, because the
// job has already charged privacy budget to the node. It returns false for a node that has
// re-enrolled, because re-enrolment can change labels. It also returns false for a node that took
// over another node's rows, because the charges may have been inherited with those rows.
func (h *history) wasInvited(job, node string) bool {
	_, paid := h.ledger.Accounts[job].Paid[node]
	return paid && !h.enrolledAgain[node] &&
		!slices.ContainsFunc(h.ledger.Successions, func(s Succession) bool { return s.Node == node })
}

// checkExempt rejects a round that invites a node which was not charged after a restore from a
// backup. The job's WrittenOff record charges privacy budget for rounds that may have run since the
// backup, so the job must not use a node that the record omits. The restriction ends when the node
// re-enrols.
func (h *history) checkExempt(j *jobHistory, r *RoundOpened) error {
	for _, node := range r.Cohort {
		if was := j.exempt[node]; was != nil && was == h.nodes[node] {
			return fmt.Errorf("the round invites node %s, which was not charged for the rounds that may "+
				"have been lost in a restore", node)
		}
	}
	return nil
}
