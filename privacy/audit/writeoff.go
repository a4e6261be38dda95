package audit

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
)

// checkNamed checks that a WrittenOff record charges every node that the job may invite. The check
// applies from protocol version 4 on. The log does not contain node labels. If the job selects
// nodes by label, the record may therefore omit a node that the job has never charged. The job must
// not invite such a node afterwards.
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

// wasInvited reports whether a private job has invited a node, and the node's labels cannot have
// changed since then. It is false for a node that has re-enrolled, because re-enrolment can change
// labels. It is also false for a node that took over another node's rows, because its charges may
// only be inherited.
func (h *history) wasInvited(job, node string) bool {
	_, paid := h.ledger.Accounts[job].Paid[node]
	return paid && !h.enrolledAgain[node] &&
		!slices.ContainsFunc(h.ledger.Successions, func(s Succession) bool { return s.Node == node })
}

// checkExempt rejects a round that invites a node which was omitted from the job's WrittenOff
// record after a restore. Such a node may be invited again once it has re-enrolled.
func (h *history) checkExempt(j *jobHistory, r *RoundOpened) error {
	for _, node := range r.Cohort {
		if was := j.exempt[node]; was != nil && was == h.nodes[node] {
			return fmt.Errorf("the round invites node %s, which was not charged for the rounds that may "+
				"have been lost in a restore", node)
		}
	}
	return nil
}
