package secagg

import (
	"crypto/ed25519"
	"fmt"
	"slices"
)

// View is everything that the members must agree on for their masks to cancel: the digest of the
// task, the group, its sharers and the layout of the input. It is safe for concurrent use.
type View struct {
	group   *Group
	sharers Set
	layout  Layout
	digest  [32]byte
}

// View returns the parameters that the group's members must agree on before they mask their inputs.
// Call it once the set of sharers is final.
func (g *Group) View(sharers Set, l Layout) (*View, error) {
	if err := g.checkQuorum("sharers", sharers, g.all()); err != nil {
		return nil, err
	}
	if err := l.check(); err != nil {
		return nil, err
	}
	l.Sections = slices.Clone(l.Sections)
	facts := l.append(le.AppendUint64(nil, uint64(sharers)))
	return &View{g, sharers, l, digest("view", g.setup[:], g.work[:], facts)}, nil
}

// Digest returns a hash that identifies this View.
func (v *View) Digest() [32]byte { return v.digest }

// ReadInput decodes and checks a member's masked input, as produced by Node.Mask. The caller must
// have authenticated the sender, because a masked input has no signature of its own. The returned
// Sum keeps a reference to `payload`.
func (v *View) ReadInput(member int, payload []byte) (*Sum, error) {
	s, err := DecodeSum(payload)
	switch {
	case err != nil:
		return nil, err
	case !v.sharers.Has(member) || s.members != Set(0).With(member):
		return nil, fmt.Errorf("the masked input does not belong to sharer %d", member)
	case !s.isOf(v.digest, v.layout):
		return nil, fmt.Errorf("member %d masked its input for a different group, set of sharers "+
			"or layout", member)
	}
	return s, nil
}

// outcome returns the digest that each survivor signs to confirm who is in the sum. It covers the
// digest of the group's View and the set of survivors.
func outcome(view [32]byte, survivors Set) [32]byte {
	return digest("survivors", view[:], le.AppendUint64(nil, uint64(survivors)))
}

// CheckConfirmation verifies a member's signed confirmation of the set of survivors. The message
// comes from Prepared.Confirmation.
func (v *View) CheckConfirmation(member int, survivors Set, msg []byte) error {
	return v.checkSigned("confirmation", member, survivors, msg, 0)
}

// CheckAnswer verifies the size and signature of the message that a member's Prepared.Unmask
// returned. It does not check the secret shares in the message; View.Unmask does that.
func (v *View) CheckAnswer(member int, survivors Set, msg []byte) error {
	return v.checkSigned("answer", member, survivors, msg, v.sharers.Len()*shareSize)
}

func (v *View) checkSigned(what string, member int, survivors Set, msg []byte, size int) error {
	if err := v.group.checkQuorum("survivors", survivors, v.sharers); err != nil {
		return err
	}
	if !survivors.Has(member) || len(msg) != size+ed25519.SignatureSize ||
		!verify(v.group.Members[member].Key, what, outcome(v.digest, survivors), msg) {
		return fmt.Errorf("the %s is not signed by member %d for these survivors", what, member)
	}
	return nil
}

// Certificate combines the survivors' confirmations into a proof that they agree on who is in the
// sum. The confirmations must have passed CheckConfirmation, and only the first g.Threshold() of
// them are included. The coordinator sends the proof to every survivor, for use in Prepared.Unmask.
func (g *Group) Certificate(confirmations Messages) ([]byte, error) {
	signers := confirmations.Senders().first(g.Threshold())
	if err := g.checkQuorum("confirmations", signers, g.all()); err != nil {
		return nil, err
	}
	b := le.AppendUint64(nil, uint64(signers))
	for i := range signers.All() {
		if len(confirmations[i]) != ed25519.SignatureSize {
			return nil, fmt.Errorf("malformed confirmation from member %d", i)
		}
		b = append(b, confirmations[i]...)
	}
	return b, nil
}
