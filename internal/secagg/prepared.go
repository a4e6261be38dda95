package secagg

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
)

// Prepared is the state that a node keeps after Node.Confirm. It holds the node's unmask reply,
// which has one secret share for each sharer. The coordinator needs these shares to unmask the
// group's sum.
//
// The reply is valid for only one set of survivors. The node sends it only after enough survivors
// have confirmed that set.
//
// A Prepared can be stored, so that the node can reply after a restart. It must be kept secret.
type Prepared struct {
	view         [32]byte
	threshold    int
	survivors    Set
	keys         []ed25519.PublicKey // the survivors' public keys
	confirmation []byte
	answer       []byte // the signed secret shares that Unmask returns; nil after Erase
}

func prepare(key ed25519.PrivateKey, v *View, survivors Set, shares []byte) *Prepared {
	signed := outcome(v.digest, survivors)
	p := &Prepared{
		view: v.digest, threshold: v.group.Threshold(), survivors: survivors,
		confirmation: sign(key, "confirmation", signed, nil),
		answer:       sign(key, "answer", signed, shares),
	}
	for i := range survivors.All() {
		p.keys = append(p.keys, v.group.Members[i].Key)
	}
	return p
}

// Confirmation returns the node's signature over the set of survivors and the round's parameters
// (see View).
func (p *Prepared) Confirmation() []byte { return p.confirmation }

// Set returns the set of survivors.
func (p *Prepared) Set() Set { return p.survivors }

// Survivors returns the public keys of the survivors, in the order of Group.Members.
func (p *Prepared) Survivors() []ed25519.PublicKey { return slices.Clone(p.keys) }

// Unmask returns the node's unmask reply, which contains the secret shares that unmask the group's
// sum. The certificate argument is the list of signatures from Group.Certificate. Unmask fails
// unless enough survivors signed the same round parameters (View) and the same set of survivors as
// this node. Anyone who reads a group's replies can unmask its sum.
func (p *Prepared) Unmask(certificate []byte) ([]byte, error) {
	if p.answer == nil {
		return nil, errStep
	}
	r := reader{rest: certificate}
	signers := r.set()
	signatures := r.take(signers.Len() * ed25519.SignatureSize)
	switch err := r.end("certificate"); {
	case err != nil:
		return nil, err
	case !signers.within(p.survivors):
		return nil, errors.New("the group's confirmation is signed by nodes that are not survivors")
	case signers.Len() < p.threshold:
		return nil, fmt.Errorf("%w: %d confirmations, but %d are required",
			ErrTooFew, signers.Len(), p.threshold)
	}
	signed := outcome(p.view, p.survivors)
	for i := range signers.All() {
		signature := signatures[signers.rank(i)*ed25519.SignatureSize:][:ed25519.SignatureSize]
		if !verify(p.keys[p.survivors.rank(i)], "confirmation", signed, signature) {
			return nil, fmt.Errorf("member %d did not confirm the same survivors and group setup as "+
				"this node", i)
		}
	}
	return bytes.Clone(p.answer), nil
}

// Erase overwrites the secret shares that Unmask would return. Unmask fails afterwards.
func (p *Prepared) Erase() {
	clear(p.answer)
	p.answer = nil
}

// Encode serialises p into at most 4.3 kB. The caller must keep the result secret and protect it
// against modification.
func (p *Prepared) Encode() []byte {
	b := append(append([]byte{version}, p.view[:]...), byte(p.threshold))
	b = le.AppendUint64(b, uint64(p.survivors))
	for _, key := range p.keys {
		b = append(b, key...)
	}
	return slices.Concat(b, p.confirmation, p.answer)
}

// DecodePrepared decodes the result of Prepared.Encode. It does not retain b.
func DecodePrepared(b []byte) (*Prepared, error) {
	r := reader{rest: b}
	r.require(r.byte() == version)
	p := &Prepared{view: r.hash(), threshold: r.byte(), survivors: r.set()}
	for range p.survivors.Len() {
		p.keys = append(p.keys, bytes.Clone(r.take(ed25519.PublicKeySize)))
	}
	p.confirmation = bytes.Clone(r.take(ed25519.SignatureSize))
	size := len(r.rest) - ed25519.SignatureSize
	p.answer = bytes.Clone(r.take(len(r.rest)))
	r.require(size%shareSize == 0 && size/shareSize <= MaxGroup && size/shareSize >= len(p.keys))
	r.require(p.threshold >= MinGroup && p.threshold <= len(p.keys))
	if err := r.end("prepared unmask reply"); err != nil {
		return nil, err
	}
	return p, nil
}
