package fedtest

import (
	"choir.example/fedavg"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Header returns the fixed update header that tests use for the given node.
func Header(node string) fedavg.Header {
	return fedavg.Header{Cluster: "test", Job: "job", Round: 3, Attempt: 1, Node: node}
}

// ReceiptFor returns a receipt for an update.
func ReceiptFor(h fedavg.Header, update [32]byte) audit.Receipt {
	return audit.Receipt{Cluster: h.Cluster, Job: h.Job, Round: h.Round, Attempt: h.Attempt,
		Node: h.Node, Update: update, Index: 9}
}

// RefusalFor returns a coordinator's statement that it rejected an update for being too late.
func RefusalFor(h fedavg.Header, update [32]byte) audit.Refusal {
	return audit.Refusal{Cluster: h.Cluster, Job: h.Job, Round: h.Round, Attempt: h.Attempt,
		Node: h.Node, Update: update, Index: 9, Reason: "too late"}
}

// Signature signs body with cred and attributes the signature to signer.
func Signature(cred *seal.Credential, signer, domain string, body []byte) []*choirv1.Signature {
	return []*choirv1.Signature{{Signer: signer, Signature: seal.Sign(cred.Key, domain, body)}}
}

// SignedReceipt returns a receipt as a coordinator sends it.
func SignedReceipt(cred *seal.Credential, signer string, r audit.Receipt) *choirv1.Outcome {
	body := r.Encode()
	return &choirv1.Outcome{Body: &choirv1.Outcome_Receipt{Receipt: &choirv1.Receipt{
		Body: body, Signatures: Signature(cred, signer, audit.DomainReceipt, body), Chain: cred.Chain}}}
}

// SignedRefusal signs the rejection of an update, and returns it in the form that a coordinator
// sends.
func SignedRefusal(cred *seal.Credential, signer string, r audit.Refusal) *choirv1.Outcome {
	body := r.Encode()
	return &choirv1.Outcome{Body: &choirv1.Outcome_Refusal{Refusal: &choirv1.Refusal{
		Body: body, Signatures: Signature(cred, signer, audit.DomainRefusal, body), Chain: cred.Chain}}}
}

var PendingOutcome = &choirv1.Outcome{Body: &choirv1.Outcome_Pending{Pending: true}}

// PayloadAt returns a payload for a round.
func PayloadAt(round uint64, node string) (fedavg.Header, []byte) {
	h := Header(node)
	h.Round = round
	return h, (&fedavg.Payload{Header: h,
		Update: fedavg.Update{Weight: 1, Scalars: []int64{int64(round)}}}).Encode()
}
