package audit

import (
	"fmt"

	"choir.example/internal/encoding/canon"
)

// Domain separation strings for signatures over the encodings in this package.
const (
	DomainHead    = "choir/head/v1"
	DomainReceipt = "choir/receipt/v1"
	DomainRefusal = "choir/refusal/v1"
)

// Head is a log head: the log's size and Merkle root, signed by coordinators.
type Head struct {
	Cluster    string
	Size       uint64
	Root       [32]byte
	Signatures []Signature // sorted by signer
}

// Signature is the signature of one coordinator.
type Signature struct {
	Signer    string
	Signature []byte
}

// Message returns the bytes that coordinators sign.
func (h Head) Message() []byte {
	var w canon.Writer
	w.String(h.Cluster)
	w.Uint(h.Size)
	w.Fixed(h.Root[:])
	return w.Buf
}

func (h *Head) visit(v visitor) {
	v.str(&h.Cluster)
	v.uint(&h.Size)
	v.digest(&h.Root)
	list(v, &h.Signatures, func(s *Signature) {
		v.str(&s.Signer)
		v.bytes(&s.Signature)
	})
}

// Encode returns the head's canonical encoding.
func (h Head) Encode() []byte { return encode(&h) }

// DecodeHead decodes the output of Head.Encode.
func DecodeHead(b []byte) (Head, error) {
	var h Head
	err := decode("head", b, &h)
	return h, err
}

// Receipt is a coordinator's signed statement that an update was counted. Index is the Raft log
// index at which the update was accepted.
type Receipt struct {
	Cluster string
	Job     string
	Round   uint64
	Attempt uint32
	Node    string
	Update  [32]byte
	Batch   [32]byte
	Index   uint64
}

func (r *Receipt) visit(v visitor) {
	v.str(&r.Cluster)
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.str(&r.Node)
	v.digest(&r.Update)
	v.digest(&r.Batch)
	v.uint(&r.Index)
}

// Encode returns the receipt's canonical encoding, which is signed.
func (r Receipt) Encode() []byte { return encode(&r) }

// DecodeReceipt decodes the output of Receipt.Encode.
func DecodeReceipt(b []byte) (Receipt, error) {
	var r Receipt
	err := decode("receipt", b, &r)
	return r, err
}

// Refusal is a coordinator's signed statement that an update was not included in its round and
// never will be. Index is the position in the Raft log from which the statement holds.
type Refusal struct {
	Cluster string
	Job     string
	Round   uint64
	Attempt uint32
	Node    string
	Update  [32]byte
	Index   uint64
	Reason  string
}

func (r *Refusal) visit(v visitor) {
	v.str(&r.Cluster)
	visitAttempt(v, &r.Job, &r.Round, &r.Attempt)
	v.str(&r.Node)
	v.digest(&r.Update)
	v.uint(&r.Index)
	v.str(&r.Reason)
}

// Encode returns the refusal's canonical encoding, which is signed.
func (r Refusal) Encode() []byte { return encode(&r) }

// DecodeRefusal decodes the output of Refusal.Encode.
func DecodeRefusal(b []byte) (Refusal, error) {
	var r Refusal
	err := decode("refusal", b, &r)
	return r, err
}

type visitable interface{ visit(visitor) }

func encode(x visitable) []byte {
	var w canon.Writer
	w.Uint(recordVersion)
	x.visit(&writer{&w})
	return w.Buf
}

func decode(what string, b []byte, x visitable) error {
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != recordVersion {
		return fmt.Errorf("decode %s: unknown version %d", what, v)
	}
	x.visit(&reader{r})
	if err := r.Close(); err != nil {
		return fmt.Errorf("decode %s: %w", what, err)
	}
	return nil
}
