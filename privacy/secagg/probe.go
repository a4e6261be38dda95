package secagg

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
)

// A probe finds a member that computes wrong masks, after its group's sum has failed. Each survivor
// masks zeros in a subgroup with made-up peers, whose secrets follow from the view. All of that is
// public, so the coordinator computes the same, and learns nothing but who differs.

// ProbeSize is the bytes of what Node.SignProbe returns.
const ProbeSize = sha256.Size + ed25519.SignatureSize

// probePeers is the made-up peers on each side of the member: the added and the subtracted masks
// both fill all lanes once, and some a second time.
const probePeers = lanes + 1

// MaskZeros returns the node's probe, for SignProbe. It depends only on the view that Mask used, so
// it is as large as the masked input, and a coordinator chooses nothing in it.
func (n *Node) MaskZeros() ([]byte, error) {
	if n.step < masked {
		return nil, errStep
	}
	return n.view.maskZeros(), nil
}

// SignProbe returns the message for View.CheckProbe, given what MaskZeros returned.
func (n *Node) SignProbe(zeros []byte) ([]byte, error) {
	if n.step < masked {
		return nil, errStep
	}
	hash := digest("probe", zeros)
	return sign(n.config.Key, "probe", n.view.digest, hash[:]), nil
}

// maskZeros masks zeros under a view of its own, so the result is no input of any round.
func (v *View) maskZeros() []byte {
	made := &View{layout: v.layout, digest: digest("probe view", v.digest[:])}
	seed := made.digest[:]
	secret := must(sharedSecret(maskKey(seed), [32]byte{9}))
	masks := []mask{made.ownMask(seed, probePeers, false)}
	for peer := range fullSet(2*probePeers + 1).without(probePeers).All() {
		masks = append(masks, made.pairMask(secret, probePeers, peer))
	}
	return must(made.maskInput(nil, probePeers, masks, func(int, int, []int64) error { return nil }))
}

// CheckProbe checks that a member's Node.SignProbe returned msg. WrongMaskers judges its content.
func (v *View) CheckProbe(member int, msg []byte) error {
	if !v.sharers.Has(member) || len(msg) != ProbeSize ||
		!verify(v.group.Members[member].Key, "probe", v.digest, msg) {
		return fmt.Errorf("the probe is not signed by member %d for this view", member)
	}
	return nil
}

// WrongMaskers returns the members whose probes differ from this machine's, given probes that have
// passed CheckProbe. If all differ, this machine may be the broken one, so it returns an error and
// names nobody.
func (v *View) WrongMaskers(probes Messages) (wrong Set, err error) {
	want := digest("probe", v.maskZeros())
	for i := range probes.Senders().All() {
		if !bytes.HasPrefix(probes[i], want[:]) {
			wrong = wrong.With(i)
		}
	}
	if wrong != 0 && wrong == probes.Senders() {
		return 0, fmt.Errorf("all %d probes differ from this machine's; check its hardware, and "+
			"that of the group's nodes", wrong.Len())
	}
	return wrong, nil
}
