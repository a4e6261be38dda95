// Package audit proves what happened in a federation. Each decision is a record in one canonical
// encoding. Records are the leaves of a Merkle log, whose heads are signed by a majority of the
// coordinators. Nodes get signed receipts for their updates. A verifier checks the whole history
// from one bundle file and the fingerprint of a root certificate.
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

// Record is one leaf of the log.
type Record interface {
	Kind() Kind
	visit(v visitor) // passes each field once to v, in the order of the encoding
}

// Genesis founds a federation.
type Genesis struct {
	Cluster      string
	Root         []byte // certificate, DER
	Coordinators []Coordinator
	TimeMS       int64
	// SHA-256 of the officers' public keys, sorted; not written if there are none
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
	Uses      uint32 // number of nodes it admits; 0 for one
}

// Enrolled binds a node's name to its key.
type Enrolled struct {
	Node  string
	Key   []byte
	Token string
}

// JobSubmitted names a job and the digest of its specification.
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
	Strategy      [32]byte // strategy state from the last round; not written if it is zero
}

// BatchAccepted counts a batch of updates.
type BatchAccepted struct {
	Job         string
	Round       uint64
	Attempt     uint32
	Batch       [32]byte
	Sum         [32]byte
	Coordinator string
	Accepted    []Accepted
}

// Accepted is one counted update.
type Accepted struct {
	Node   string
	Update [32]byte
	Weight int64
}

// RoundCut ends the collection of updates.
type RoundCut struct {
	Job     string
	Round   uint64
	Attempt uint32
	Count   uint64
	Weight  int64
}

// Charged records the privacy cost of a round, before anything made from it is published.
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
	// strategy state for the next round; not written if it and all that follows are zero
	Strategy [32]byte
	// rounded copy of Model that the next round's nodes train from; not written if it is zero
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

// Variant is one form of a release. A variant that missed its gate is recorded with the reason, but
// not published.
type Variant struct {
	Name      string
	Blob      [32]byte
	Bytes     uint64
	Published bool
	Reason    string
}

// Incident is one of four events: the first refusal of a node's update in an attempt; two
// different updates of a node, with both digests; a fault in a masked round; or a used token that
// came back, without an attempt, with the key it was used with and the one it came with.
type Incident struct {
	Job           string
	Round         uint64
	Attempt       uint32
	Node          string
	Reason        string
	First, Second []byte
}

// JobEnded ends a job.
type JobEnded struct{ Job, State, Reason string }

// Reasons of incidents.
const (
	ReasonDecrypt      = "decrypt"      // the envelope did not open
	ReasonEncoding     = "encoding"     // it is not a canonical encoding, or not the announced bytes
	ReasonSignature    = "signature"    // unsigned, or signed by another key
	ReasonReplay       = "replay"       // it belongs to another round, attempt, plan or model
	ReasonShape        = "shape"        // wrong length, a value out of bounds, a bad weight
	ReasonEquivocation = "equivocation" // two different updates for one attempt
	ReasonTokenReuse   = "token-reuse"  // a used token was used again with another key

	// only in masked rounds
	ReasonWrongShare   = "wrong-share"   // it returned another share than it was given
	ReasonWrongDealer  = "wrong-dealer"  // its shares do not give the seed that it announced
	ReasonWrongMasks   = "wrong-masks"   // it masked the zeros of a probe wrongly
	ReasonBoxSender    = "box-sender"    // a peer could not open its shares; either is at fault
	ReasonBoxRecipient = "box-recipient" // it is that peer
	ReasonGroupSum     = "group-sum"     // a group's sum failed its check; see GroupName
)

// KnownReason reports whether a reason is one of these.
func KnownReason(reason string) bool {
	switch reason {
	case ReasonDecrypt, ReasonEncoding, ReasonSignature, ReasonReplay, ReasonShape, ReasonEquivocation,
		ReasonTokenReuse:
		return true
	}
	return MaskingReason(reason)
}

// MaskingReason reports whether only masked rounds have incidents for a reason.
func MaskingReason(reason string) bool {
	switch reason {
	case ReasonWrongShare, ReasonWrongDealer, ReasonBoxSender, ReasonBoxRecipient, ReasonGroupSum,
		ReasonWrongMasks:
		return true
	}
	return false
}

// Graver reports whether an incident is recorded after the node's last one in the attempt, whose
// reason is empty if there was none.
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
			v.fail("no uses at the end")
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
			v.fail("a digest of zeros at the end")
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

// recordVersion is the first number of every record.
const recordVersion = 1

// Encode returns a record's canonical encoding.
func Encode(r Record) []byte {
	var w canon.Writer
	w.Uint(recordVersion)
	w.Uint(uint64(r.Kind()))
	r.visit(&writer{&w})
	return w.Buf
}

// Decode reads what Encode wrote, and nothing else. The record shares no memory with b.
func Decode(b []byte) (Record, error) {
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != recordVersion {
		return nil, fmt.Errorf("decode record: version %d is not known; %w", v, errNewer)
	}
	k := Kind(r.Uint())
	var rec Record
	if r.Err() == nil {
		if !k.known() {
			return nil, fmt.Errorf("decode record: %v is not known; %w", k, errNewer)
		}
		rec = kinds[k].blank()
		rec.visit(&reader{r})
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode record (%v): %w", k, err)
	}
	return rec, nil
}
