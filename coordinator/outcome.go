package coordinator

import (
	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// outcome reports what became of a node's update. It returns a signed receipt if the round accepted
// the update, a signed refusal if the round never will, and "pending" otherwise. The result depends
// only on the applied Raft log, so all coordinators return the same result, each with its own
// signature.
func (c nodesService) outcome(
	s *state.State, key attempt.ID, node string, update state.Digest,
) *choirv1.Outcome {
	j, ok := s.Jobs[key.Job]
	switch {
	case s.Deleted[key.Job]:
		return c.refusal(s, key, node, update, s.Index, protocol.JobDeleted)
	case !ok:
		return pending()
	case j.HasDropped(key.Round):
		return c.refusal(s, key, node, update, j.Rounds[0].Opened, protocol.RoundTooOld)
	}
	r := j.Find(key.Round, key.Number)
	if r == nil {
		if last := j.Current(); last != nil &&
			(last.Number > key.Round || last.Number == key.Round && last.Attempt > key.Number) {
			return c.refusal(s, key, node, update, last.Opened, "the job has no such attempt")
		}
		return pending()
	}
	if r.Accepted == nil {
		return c.refusal(s, key, node, update, r.Ended, protocol.RoundTooOld)
	}
	if a, ok := r.Accepted[node]; ok {
		if a.Update == update {
			return c.receipt(s, key, node, a)
		}
		return c.refusal(s, key, node, update, a.Index, "another update of the node is counted")
	}
	switch {
	case !r.Invites(node):
		return c.refusal(s, key, node, update, r.Opened, "the node is not in the cohort")
	case r.Phase == state.PhaseAbandoned:
		return c.refusal(s, key, node, update, r.Ended, "abandoned: "+r.Reason)
	case r.Phase != state.PhaseOpen:
		return c.refusal(s, key, node, update, r.CutAt, "closed without this update")
	case !r.Wants(node):
		return c.refusal(s, key, node, update, s.Index, "the groups went on without the node")
	case j.Ended():
		return c.refusal(s, key, node, update, s.Index, "the job has ended")
	}
	return pending()
}

func pending() *choirv1.Outcome {
	return &choirv1.Outcome{Body: &choirv1.Outcome_Pending{Pending: true}}
}

func (c nodesService) receipt(
	s *state.State, key attempt.ID, node string, a state.Acceptance,
) *choirv1.Outcome {
	body := audit.Receipt{
		Cluster: s.Cluster, Job: key.Job, Round: key.Round, Attempt: key.Number, Node: node,
		Update: a.Update, Batch: a.Batch, Index: a.Index,
	}.Encode()
	return &choirv1.Outcome{Body: &choirv1.Outcome_Receipt{Receipt: &choirv1.Receipt{
		Body: body, Signatures: c.sign(audit.DomainReceipt, body), Chain: c.ownChain(),
	}}}
}

func (c nodesService) refusal(
	s *state.State, key attempt.ID, node string, update state.Digest, index uint64, reason string,
) *choirv1.Outcome {
	body := audit.Refusal{
		Cluster: s.Cluster, Job: key.Job, Round: key.Round, Attempt: key.Number, Node: node,
		Update: update, Index: index, Reason: reason,
	}.Encode()
	return &choirv1.Outcome{Body: &choirv1.Outcome_Refusal{Refusal: &choirv1.Refusal{
		Body: body, Signatures: c.sign(audit.DomainRefusal, body), Chain: c.ownChain(),
	}}}
}

// sign signs body with this coordinator's key. The result is a list with a single signature,
// because receipts and refusals have a format that can hold several coordinators' signatures.
func (c nodesService) sign(domain string, body []byte) []*choirv1.Signature {
	return []*choirv1.Signature{{Signer: c.cfg.Name,
		Signature: seal.Sign(c.certificates.Load().key(), domain, body)}}
}
