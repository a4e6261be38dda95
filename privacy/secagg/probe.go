package secagg

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
)

// A probe identifies a member that computes wrong masks, after its group's sum has failed the
// checksum. Each survivor masks a vector of zeros together with synthetic peers, whose secrets are
// derived from the view. All of these inputs are public, so the coordinator computes the same
// result, and learns only which members' results differ.

// ProbeSize is the size in bytes of the result of Node.SignProbe.
const ProbeSize = sha256.Size + ed25519.SignatureSize

// probePeers is the number of synthetic peers with a lower index than the member, and also the
// number with a higher index. Masks are applied in batches (see lanes). This value makes the probe
// test one full and one partial batch, for both added and subtracted masks.
const probePeers = lanes + 1

// MaskZeros returns the node's probe, a masked vector of zeros, for SignProbe. The probe is as
// large as the masked input. It depends only on the view that Mask used, so a coordinator cannot
// influence it.
func (n *Node) MaskZeros() ([]byte, error) {
	if n.step < masked {
		return nil, errStep
	}
	return n.view.maskZeros(), nil
}

// SignProbe signs the hash of the result of MaskZeros, and returns the message for View.CheckProbe.
func (n *Node) SignProbe(zeros []byte) ([]byte, error) {
	if n.step < masked {
		return nil, errStep
	}
	hash := digest("probe", zeros)
	return sign(n.config.Key, "probe", n.view.digest, hash[:]), nil
}

// maskZeros masks a vector of zeros under a separate, derived view, so the result is not a valid
// input in any round.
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

// CheckProbe verifies that msg is a member's signed result of Node.SignProbe. WrongMaskers checks
// whether the probe is correct.
func (v *View) CheckProbe(member int, msg []byte) error {
	if !v.sharers.Has(member) || len(msg) != ProbeSize ||
		!verify(v.group.Members[member].Key, "probe", v.digest, msg) {
		return fmt.Errorf("the test mask (probe) is not signed by member %d for this group setup", member)
	}
	return nil
}

// WrongMaskers returns the members whose probes differ from the one that this machine computes. The
// probes must have passed CheckProbe. If all of them differ, this machine may be the faulty one, so
// WrongMaskers returns an error and no members.
func (v *View) WrongMaskers(probes Messages) (wrong Set, err error) {
	want := digest("probe", v.maskZeros())
	for i := range probes.Senders().All() {
		if !bytes.HasPrefix(probes[i], want[:]) {
			wrong = wrong.With(i)
		}
	}
	if wrong != 0 && wrong == probes.Senders() {
		return 0, fmt.Errorf("all %d test masks (probes) from the group's nodes differ from this "+
			"machine's result; check the hardware of this machine and of those nodes", wrong.Len())
	}
	return wrong, nil
}
