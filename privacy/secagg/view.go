package secagg

import (
	"crypto/ed25519"
	"fmt"
	"slices"
)

// View is all that members must agree on for their masks to cancel: the work, the group, its
// sharers and the layout. It is safe for concurrent use.
type View struct {
	group   *Group
	sharers Set
	layout  Layout
	digest  [32]byte
}

// View returns the view of a group once its sharers are fixed.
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

// Digest identifies the view.
func (v *View) Digest() [32]byte { return v.digest }

// ReadInput checks what a member's Node.Mask returned. The caller must know that it came from that
// member: a masked input has no signature of its own. The sum keeps the payload.
func (v *View) ReadInput(member int, payload []byte) (*Sum, error) {
	s, err := DecodeSum(payload)
	switch {
	case err != nil:
		return nil, err
	case !v.sharers.Has(member) || s.members != Set(0).With(member):
		return nil, fmt.Errorf("the masked input is not that of sharer %d", member)
	case !s.isOf(v.digest, v.layout):
		return nil, fmt.Errorf("member %d masked for another group, sharers or layout", member)
	}
	return s, nil
}

// outcome is what survivors sign.
func outcome(view [32]byte, survivors Set) [32]byte {
	return digest("survivors", view[:], le.AppendUint64(nil, uint64(survivors)))
}

// CheckConfirmation checks what a member's Prepared.Confirmation returned.
func (v *View) CheckConfirmation(member int, survivors Set, msg []byte) error {
	return v.checkSigned("confirmation", member, survivors, msg, 0)
}

// CheckAnswer checks that a member's Prepared.Unmask returned msg. Unmask checks its shares.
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

// Certificate returns what every survivor is sent for Prepared.Unmask, given confirmations that
// have passed CheckConfirmation. It holds no more of them than the threshold.
func (g *Group) Certificate(confirmations Messages) ([]byte, error) {
	signers := confirmations.Senders().first(g.Threshold())
	if err := g.checkQuorum("confirmations", signers, g.all()); err != nil {
		return nil, err
	}
	b := le.AppendUint64(nil, uint64(signers))
	for i := range signers.All() {
		if len(confirmations[i]) != ed25519.SignatureSize {
			return nil, fmt.Errorf("malformed confirmation of member %d", i)
		}
		b = append(b, confirmations[i]...)
	}
	return b, nil
}
