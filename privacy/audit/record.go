// Package audit implements a federation's tamper-evident audit log and its offline verifier.
//
// Coordinators write each decision as a [Record] in a canonical encoding. Records are the leaves of
// a Merkle tree ([Log]), whose heads are signed by a majority of the coordinators. Nodes receive
// signed receipts for their updates. [Verify] checks the whole history, given only a [Bundle] file
// and the fingerprint of a root certificate.
//
//	log = log.Append(audit.Encode(&audit.RoundCut{Job: "purchase", Round: 3, …}))
//	report := audit.Verify(bundle, fingerprint, now)
//
// The log proves which updates were counted and that nothing was rewritten later. It does not prove
// that a coordinator computed an average honestly; to check that, recompute the recorded sum.
package audit

import (
	"fmt"

	"choir.example/internal/encoding/canon"
)

// Record is one entry in the audit log, and one leaf of its Merkle tree.
type Record interface {
	Kind() Kind
	// visit encodes or decodes the record by passing each field to v once, in encoding order.
	visit(v visitor)
}

// Genesis is the first record of every log. It creates the federation.
type Genesis struct {
	Cluster      string
	Root         []byte // root certificate, DER
	Coordinators []Coordinator
	TimeMS       int64
	// Officers holds the SHA-256 digests of the officers' public keys, sorted. It is omitted from
	// the encoding if empty.
	Officers [][32]byte
}

// Coordinator is a coordinator with its certificate chain.
type Coordinator struct {
	Name, Address string
	Chain         [][]byte
}

// EpochAnnounced announces a coordinator's new epoch key.
type EpochAnnounced struct {
	Coordinator string
	Epoch       uint64
	Recipient   string
	Signature   []byte
}

// TokenCreated creates a token that admits nodes or one coordinator. Neither the secret nor its
// hash is recorded.
type TokenCreated struct {
	ID, Role  string
	ExpiresMS int64
	Uses      uint32 // number of nodes that the token admits; 0 means single use
}

// Enrolled binds a node's name to its key.
type Enrolled struct {
	Node  string
	Key   []byte
	Token string
}

// JobSubmitted records the name of a new job and the digest of its specification.
type JobSubmitted struct {
	Job  string
	Spec [32]byte
}

// RoundOpened opens an attempt at a round and invites a cohort. RoundKind is 1 for statistics, 2
// for training, 3 for evaluation.
type RoundOpened struct {
	Job           string
	Round         uint64
	Attempt       uint32
	RoundKind     uint8
	Plan          [32]byte
	Model         [32]byte
	Candidates    [][32]byte
	Cohort        []string
	MinimumCohort uint32
	Goal          uint32
	// Strategy is the digest of the state that the training strategy kept from the previous round.
	// It is omitted from the encoding if it is zero.
	Strategy [32]byte
}

// BatchAccepted records a batch of updates that count towards a round.
type BatchAccepted struct {
	Job         string
	Round       uint64
	Attempt     uint32
	Batch       [32]byte
	Sum         [32]byte
	Coordinator string
	Accepted    []Accepted
}

// Accepted identifies one update in an accepted batch.
type Accepted struct {
	Node   string
	Update [32]byte
	Weight int64
}

// RoundCut ends the collection of updates for an attempt, and records their number and total
// weight.
type RoundCut struct {
	Job     string
	Round   uint64
	Attempt uint32
	Count   uint64
	Weight  int64
}

// Charged records the privacy cost of a round, before any result of the round is published.
type Charged struct {
	Job       string
	Round     uint64
	Attempt   uint32
	Mechanism string
	Nodes     uint64
}

// RoundClosed records the results of a round.
type RoundClosed struct {
	Job                                 string
	Round                               uint64
	Attempt                             uint32
	Count                               uint64
	Weight                              int64
	Sum                                 [32]byte
	Model                               [32]byte
	Statistics                          [32]byte
	EvalExamples, EvalCorrect, EvalLoss int64
	// Strategy is the digest of the strategy state for the next round. It is omitted from the
	// encoding if both Strategy and Shadow are zero.
	Strategy [32]byte
	// Shadow is the digest of the rounded copy of Model that nodes train from in the next round. It
	// is not encoded if zero.
	Shadow [32]byte
}

// RoundAbandoned ends an attempt without a result.
type RoundAbandoned struct {
	Job     string
	Round   uint64
	Attempt uint32
	Reason  string
}

// Released publishes a model version.
type Released struct {
	Model    string
	Version  uint64
	Job      string
	Round    uint64
	Variants []Variant
}

// Variant is one form of a release, such as int8. A variant that failed its quality gate is
// recorded with the reason, but is not published.
type Variant struct {
	Name      string
	Blob      [32]byte
	Bytes     uint64
	Published bool
	Reason    string
}

// Incident records one of four irregularities:
//
//   - The first rejection of a node's update in an attempt.
//   - Two different updates from one node. First and Second are their digests.
//   - A failure in a masked round.
//   - Reuse of a join token. Job, Round and Attempt are empty. First is the key that originally
//     used the token, and Second is the new key.
type Incident struct {
	Job           string
	Round         uint64
	Attempt       uint32
	Node          string
	Reason        string
	First, Second []byte
}

// JobEnded records that a job has finished, failed or been stopped.
type JobEnded struct{ Job, State, Reason string }

// Values of Incident.Reason.
const (
	ReasonDecrypt = "decrypt" // the envelope could not be decrypted
	// ReasonEncoding means that the update is not canonically encoded, or that its bytes differ
	// from what the node announced.
	ReasonEncoding     = "encoding"
	ReasonSignature    = "signature"    // the update is unsigned or signed with the wrong key
	ReasonReplay       = "replay"       // the update belongs to another round, attempt, plan or model
	ReasonShape        = "shape"        // wrong length, out-of-bounds value or invalid weight
	ReasonEquivocation = "equivocation" // two different updates for one attempt
	ReasonTokenReuse   = "token-reuse"  // a used token was presented again with a different key

	// The following reasons occur only in masked rounds.
	//
	// ReasonWrongShare means that the node returned a secret share that differs from the share it
	// had received from a peer.
	ReasonWrongShare = "wrong-share"
	// ReasonWrongDealer means that the secret shares distributed by the node do not reconstruct the
	// mask seed that the node announced.
	ReasonWrongDealer = "wrong-dealer"
	// ReasonWrongMasks means that the node computed wrong masks in a test in which it masked an
	// all-zero vector.
	ReasonWrongMasks = "wrong-masks"
	// ReasonBoxSender means that a peer could not decrypt the secret shares that the node sent.
	// Either the node or the peer may be at fault.
	ReasonBoxSender = "box-sender"
	// ReasonBoxRecipient means that the node could not decrypt the secret shares that a peer sent.
	// Either the node or the peer may be at fault.
	ReasonBoxRecipient = "box-recipient"
	// ReasonGroupSum means that a group's sum failed verification. The incident names the group
	// instead of a node; see GroupName.
	ReasonGroupSum = "group-sum"
)

// KnownReason reports whether reason is one of the Reason constants.
func KnownReason(reason string) bool {
	switch reason {
	case ReasonDecrypt, ReasonEncoding, ReasonSignature, ReasonReplay, ReasonShape, ReasonEquivocation,
		ReasonTokenReuse:
		return true
	}
	return MaskingReason(reason)
}

// MaskingReason reports whether reason can occur only in masked rounds.
func MaskingReason(reason string) bool {
	switch reason {
	case ReasonWrongShare, ReasonWrongDealer, ReasonBoxSender, ReasonBoxRecipient, ReasonGroupSum,
		ReasonWrongMasks:
		return true
	}
	return false
}

// Graver reports whether the first incident reason is more severe than the second, which may be
// empty. If a node already has an incident in an attempt, a further one is recorded only if it is
// more severe.
func Graver(reason, than string) bool { return severity(reason) > severity(than) }

func severity(reason string) int {
	switch reason {
	case "":
		return 0
	case ReasonWrongShare, ReasonWrongDealer:
		return 2
	case ReasonWrongMasks:
		return 3
	case ReasonEquivocation:
		return 4
	}
	return 1
}

func (r *Genesis) visit(v visitor) {
	v.str(&r.Cluster)
	v.bytes(&r.Root)
	list(v, &r.Coordinators, func(c *Coordinator) { c.visit(v) })
	v.int(&r.TimeMS)
	trailing(v, &r.Officers, v.digest)
}

func (c *Coordinator) visit(v visitor) {
	v.str(&c.Name)
	v.str(&c.Address)
	list(v, &c.Chain, v.bytes)
}

func (r *EpochAnnounced) visit(v visitor) {
	v.str(&r.Coordinator)
	v.uint(&r.Epoch)
	v.str(&r.Recipient)
	v.bytes(&r.Signature)
}

func (r *TokenCreated) visit(v visitor) {
	v.str(&r.ID)
	v.str(&r.Role)
	v.int(&r.ExpiresMS)
	if v.more(r.Uses > 0) {
		v.uint32(&r.Uses)
		if r.Uses == 0 {
			v.fail("the token's number of uses is zero; expected a positive number, or the field to " +
				"be omitted")
		}
	}
}

func (r *Enrolled) visit(v visitor) {
	v.str(&r.Node)
	v.bytes(&r.Key)
	v.str(&r.Token)
}

func (r *JobSubmitted) visit(v visitor) {
	v.str(&r.Job)
	v.digest(&r.Spec)
}

func (r *RoundOpened) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.uint8(&r.RoundKind)
	v.digest(&r.Plan)
	v.digest(&r.Model)
	list(v, &r.Candidates, v.digest)
	list(v, &r.Cohort, v.str)
	v.uint32(&r.MinimumCohort)
	v.uint32(&r.Goal)
	trailingDigest(v, &r.Strategy)
}

func (r *BatchAccepted) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.digest(&r.Batch)
	v.digest(&r.Sum)
	v.str(&r.Coordinator)
	list(v, &r.Accepted, func(a *Accepted) {
		v.str(&a.Node)
		v.digest(&a.Update)
		v.int(&a.Weight)
	})
}

func (r *RoundCut) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.uint(&r.Count)
	v.int(&r.Weight)
}

func (r *Charged) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.str(&r.Mechanism)
	v.uint(&r.Nodes)
}

func (r *RoundClosed) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.uint(&r.Count)
	v.int(&r.Weight)
	v.digest(&r.Sum)
	v.digest(&r.Model)
	v.digest(&r.Statistics)
	v.int(&r.EvalExamples)
	v.int(&r.EvalCorrect)
	v.int(&r.EvalLoss)
	if none := [32]byte{}; v.more(r.Strategy != none || r.Shadow != none) {
		v.digest(&r.Strategy)
		trailingDigest(v, &r.Shadow)
		if r.Strategy == none && r.Shadow == none {
			v.fail("an optional digest is zero; the field must be non-zero or omitted")
		}
	}
}

func (r *RoundAbandoned) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.str(&r.Reason)
}

func (r *Released) visit(v visitor) {
	v.str(&r.Model)
	v.uint(&r.Version)
	v.str(&r.Job)
	v.uint(&r.Round)
	list(v, &r.Variants, func(x *Variant) {
		v.str(&x.Name)
		v.digest(&x.Blob)
		v.uint(&x.Bytes)
		v.bool(&x.Published)
		v.str(&x.Reason)
	})
}

func (r *Incident) visit(v visitor) {
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.str(&r.Node)
	v.str(&r.Reason)
	v.bytes(&r.First)
	v.bytes(&r.Second)
}

func (r *JobEnded) visit(v visitor) {
	v.str(&r.Job)
	v.str(&r.State)
	v.str(&r.Reason)
}

// recordVersion is the format version, which is encoded at the start of every record.
const recordVersion = 1

// Encode returns a record's canonical encoding.
func Encode(r Record) []byte {
	var w canon.Writer
	w.Uint(recordVersion)
	w.Uint(uint64(r.Kind()))
	r.visit(&writer{&w})
	return w.Buf
}

// Decode decodes the output of Encode and rejects any non-canonical encoding. The record shares no
// memory with b.
func Decode(b []byte) (Record, error) {
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != recordVersion {
		return nil, fmt.Errorf("decode record: unknown version %d; %w", v, errNewer)
	}
	k := Kind(r.Uint())
	var rec Record
	if r.Err() == nil {
		if !k.known() {
			return nil, fmt.Errorf("decode record: unknown %v; %w", k, errNewer)
		}
		rec = kinds[k].blank()
		rec.visit(&reader{r})
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode record (%v): %w", k, err)
	}
	return rec, nil
}
