package audit

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/protocol"
)

// checkNamed refuses a write-off that spares a node which its job may invite, from protocol 4 on.
// The log has no labels of nodes. So if the job chooses by labels, a node may be missing unless it
// has paid for the job, and the job must not invite it afterwards.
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
			return fmt.Errorf("job %s wrote off no rounds of node %s, which it may invite", r.Job, node)
		}
	}
	for node, enrolled := range spared {
		set(&j.exempt, node, enrolled)
	}
	return nil
}

// wasInvited reports whether a private job has invited a node that still has the same labels. A
// node gets others when it enrols again, and a successor may have paid by inheritance alone.
func (h *history) wasInvited(job, node string) bool {
	_, paid := h.ledger.Accounts[job].Paid[node]
	return paid && !h.enrolledAgain[node] &&
		!slices.ContainsFunc(h.ledger.Successions, func(s Succession) bool { return s.Node == node })
}

// checkExempt refuses a round that invites a node which a write-off has left out, unless the node
// has enrolled again since.
func (h *history) checkExempt(j *jobHistory, r *RoundOpened) error {
	for _, node := range r.Cohort {
		if was := j.exempt[node]; was != nil && was == h.nodes[node] {
			return fmt.Errorf("it invites node %s, whose rounds a restore did not write off", node)
		}
	}
	return nil
}
