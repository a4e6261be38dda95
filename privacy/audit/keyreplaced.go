package audit

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/privacy/seal"
)

// KindKeyReplaced is the record kind of the type [KeyReplaced].
const KindKeyReplaced Kind = 92

const (
	domainDelegation  = "choir/move-delegation/v1"
	domainReplacement = "choir/key-replacement/v1"
)

// KeyReplaced records that a node has moved with its rows and mask records. It revokes the old
// node, and its successor takes its place in fixed sets and in its peers' pins. The [Succeeded]
// record of the move follows.
//
// The new key does not exist yet when the old node stops. The old key therefore signs a temporary
// key, which travels with the rows and signs the new key.
type KeyReplaced struct {
	Cluster, From, Node string
	OldKey, MoveKey     []byte
	OldSignature        []byte
	NewKey              []byte
	// NewSignature keeps a node from being made a successor against its will.
	MoveSignature, NewSignature []byte
}

// Kind returns KindKeyReplaced.
func (*KeyReplaced) Kind() Kind { return KindKeyReplaced }

func (r *KeyReplaced) visit(v visitor) {
	r.replacement(v)
	v.bytes(&r.MoveSignature)
	v.bytes(&r.NewSignature)
}

func (r *KeyReplaced) delegation(v visitor) {
	v.str(&r.Cluster)
	v.str(&r.From)
	v.str(&r.Node)
	v.bytes(&r.OldKey)
	v.bytes(&r.MoveKey)
}

func (r *KeyReplaced) replacement(v visitor) {
	r.delegation(v)
	v.bytes(&r.OldSignature)
	v.bytes(&r.NewKey)
}

func encodeFields(fields func(visitor)) []byte {
	var w canon.Writer
	fields(&writer{&w})
	return w.Buf
}

// Delegate signs the names and the temporary key with the old node's key.
func (r *KeyReplaced) Delegate(old, move ed25519.PrivateKey) {
	r.OldKey, r.MoveKey = old.Public().(ed25519.PublicKey), move.Public().(ed25519.PublicKey)
	r.OldSignature = seal.Sign(old, domainDelegation, encodeFields(r.delegation))
}

// Accept completes the record on the new machine, after Delegate.
func (r *KeyReplaced) Accept(move, successor ed25519.PrivateKey) {
	r.NewKey = successor.Public().(ed25519.PublicKey)
	message := encodeFields(r.replacement)
	r.MoveSignature = seal.Sign(move, domainReplacement, message)
	r.NewSignature = seal.Sign(successor, domainReplacement, message)
}

// Verify checks the signatures that lead from the old key to the new one.
func (r *KeyReplaced) Verify(cluster string) error {
	message := encodeFields(r.replacement)
	if r.Cluster != cluster || bytes.Equal(r.OldKey, r.NewKey) ||
		!seal.Verify(r.OldKey, domainDelegation, encodeFields(r.delegation), r.OldSignature) ||
		!seal.Verify(r.MoveKey, domainReplacement, message, r.MoveSignature) ||
		!seal.Verify(r.NewKey, domainReplacement, message, r.NewSignature) {
		return fmt.Errorf("node %.64q has not signed the key of %.64q", r.From, r.Node)
	}
	return nil
}

// Check is like Verify, and also requires that both keys belong to unrevoked members. A key can
// therefore be replaced only once. See [Succeeded.Check] for the callback.
func (r *KeyReplaced) Check(cluster string, member func(string) (key []byte, revoked bool)) error {
	holds := func(node string, key []byte) bool {
		enrolled, revoked := member(node)
		return !revoked && bytes.Equal(enrolled, key)
	}
	if !holds(r.From, r.OldKey) || !holds(r.Node, r.NewKey) {
		return fmt.Errorf("node %.64q or %.64q is revoked, or has another key", r.From, r.Node)
	}
	return r.Verify(cluster)
}

func (h *history) replaceKey(r *KeyReplaced) error {
	if err := r.Check(h.genesis.Cluster, h.keyOf); err != nil {
		return err
	}
	h.markRevoked(r.From)
	h.replaced = append(h.replaced, r)
	return nil
}

// checkAfterReplacement requires that a move's succession follows its KeyReplaced record. Otherwise
// the successor would have the old node's place, but not its spent budget or its erasure orders.
func (h *history) checkAfterReplacement(r Record) error {
	k, ok := h.previous.(*KeyReplaced)
	if !ok {
		return nil
	}
	want := Succession{Node: k.Node, From: k.From, Basis: BasisFinal}
	if s, ok := r.(*Succeeded); !ok || s.Succession != want {
		return fmt.Errorf("node %s replaces the key of %s, but their succession does not follow",
			k.Node, k.From)
	}
	return nil
}

// followMoves puts successors in the place of their predecessors. Call it between rounds.
func (j *jobHistory) followMoves(moves []*KeyReplaced) {
	for _, r := range moves {
		if set := slices.Clone(j.fixed[r.From]); set != nil {
			set[slices.Index(set, r.From)] = r.Node
			slices.Sort(set)
			delete(j.fixed, r.From)
			j.fixSet(set)
		}
	}
}
