package secagg

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
)

// If a group's sum fails its checksum, a test called a probe identifies the members that compute
// wrong masks. Each survivor masks a vector of zeros as if it were in a group of synthetic peers.
// The secrets for this test are derived from the public View, so the coordinator can compute the
// correct result itself. The coordinator learns only which members' results differ.

// ProbeSize is the size in bytes of the result of Node.SignProbe.
const ProbeSize = sha256.Size + ed25519.SignatureSize

// probePeers sets the size of the synthetic group in the masking test (see Node.MaskZeros). The
// tested node adds probePeers pairwise masks and subtracts another probePeers. Masks are applied in
// batches, and probePeers is one more than the batch size (`lanes`). The test thus covers both a
// full and a partial batch.
const probePeers = lanes + 1

// MaskZeros tests whether the node computes masks correctly, by masking a vector of zeros with
// publicly known secrets. Pass the result to SignProbe. The result is as large as a masked input.
// It depends only on the View that the node used for its real input, so a coordinator cannot
// influence it.
func (n *Node) MaskZeros() ([]byte, error) {
	if n.step < masked {
		return nil, errStep
	}
	return n.view.maskZeros(), nil
}

// SignProbe signs a hash of the masking test result, which comes from MaskZeros. View.CheckProbe
// verifies the returned message.
func (n *Node) SignProbe(zeros []byte) ([]byte, error) {
	if n.step < masked {
		return nil, errStep
	}
	hash := digest("probe", zeros)
	return sign(n.config.Key, "probe", n.view.digest, hash[:]), nil
}

// maskZeros computes the result of the masking test (see Node.MaskZeros). The test uses a different
// digest from the real View, so its result is not a valid masked input in any round.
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

// CheckProbe verifies the size and signature of a member's masking test result, as returned by
// Node.SignProbe. It does not check whether the result is correct; WrongMaskers does that.
func (v *View) CheckProbe(member int, msg []byte) error {
	if !v.sharers.Has(member) || len(msg) != ProbeSize ||
		!verify(v.group.Members[member].Key, "probe", v.digest, msg) {
		return fmt.Errorf("the test mask (probe) is not signed by member %d for this group setup", member)
	}
	return nil
}

// WrongMaskers returns the members whose masking test results (see Node.MaskZeros) differ from the
// result that this machine computes. The messages must have passed CheckProbe. If every result
// differs, this machine may be the faulty one, so WrongMaskers returns an error and no members.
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
