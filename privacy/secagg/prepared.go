package secagg

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
)

// Prepared is all that remains of a node that has confirmed: one share for each sharer, which it
// gives away only when enough survivors have confirmed the same. It can be stored, so that the node
// can answer after a restart, but must be kept secret. It can never answer for other survivors.
type Prepared struct {
	view         [32]byte
	threshold    int
	survivors    Set
	keys         []ed25519.PublicKey // of the survivors
	confirmation []byte
	answer       []byte // nil once erased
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

// Confirmation returns the node's signature of its view and the survivors.
func (p *Prepared) Confirmation() []byte { return p.confirmation }

// Set returns the survivors.
func (p *Prepared) Set() Set { return p.survivors }

// Survivors returns the keys of the survivors, in their order in the group.
func (p *Prepared) Survivors() []ed25519.PublicKey { return slices.Clone(p.keys) }

// Unmask returns the node's answer, if Group.Certificate shows that enough survivors confirmed the
// same view and the same survivors. The answers of a group open its sum to whoever reads them.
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
		return nil, errors.New("the certificate is signed by nodes that are no survivors")
	case signers.Len() < p.threshold:
		return nil, fmt.Errorf("%w: %d confirmations of %d", ErrTooFew, signers.Len(), p.threshold)
	}
	signed := outcome(p.view, p.survivors)
	for i := range signers.All() {
		signature := signatures[signers.rank(i)*ed25519.SignatureSize:][:ed25519.SignatureSize]
		if !verify(p.keys[p.survivors.rank(i)], "confirmation", signed, signature) {
			return nil, fmt.Errorf("member %d did not confirm what this node confirmed", i)
		}
	}
	return bytes.Clone(p.answer), nil
}

// Erase overwrites the answer.
func (p *Prepared) Erase() {
	clear(p.answer)
	p.answer = nil
}

// Encode returns at most 4.3 kB, which are secret. The caller must protect them against change too.
func (p *Prepared) Encode() []byte {
	b := append(append([]byte{version}, p.view[:]...), byte(p.threshold))
	b = le.AppendUint64(b, uint64(p.survivors))
	for _, key := range p.keys {
		b = append(b, key...)
	}
	return slices.Concat(b, p.confirmation, p.answer)
}

// DecodePrepared reads what Encode wrote. It keeps nothing of b.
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
	if err := r.end("prepared answer"); err != nil {
		return nil, err
	}
	return p, nil
}
