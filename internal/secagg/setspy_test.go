package secagg

import "testing"

// A member of a fixed set drops out, so its pair seed is recovered to unmask the sum of the
// updates. Even all seeds of all members must not unmask the other members' second inputs.
func TestSeedsDoNotOpenAnIncompleteSet(t *testing.T) {
	r, set, lost := newRound(t, 6, usual), setOf(0, 1, 2), 2
	r.share(r.all())
	own, pair := r.nodes[lost].seeds[ownSeed].Bytes(), r.nodes[lost].seeds[pairSeed].Bytes()
	r.open(r.all())
	v, err := r.group.SetView(set, r.layout)
	ok(t, err)
	var sum Sum
	secrets := map[string][][]byte{} // secrets that the dropped member shares with each other member
	for i := range set.without(lost).All() {
		n := r.nodes[i]
		peer := maskKey(n.seeds[ownSeed].Bytes())
		for name, secret := range map[string][]byte{
			"its pair seed":       must(sharedSecret(maskKey(pair), n.member.mask)),
			"its own seed":        must(sharedSecret(maskKey(own), n.member.channel)),
			"the others' seeds":   must(sharedSecret(peer, r.nodes[lost].member.channel)),
			"the unshared secret": append([]byte(nil), n.channels[lost]...),
		} {
			secrets[name] = append(secrets[name], secret)
		}
		input, err := n.MaskInSet(nil, set, r.layout, r.input(i))
		ok(t, err)
		ok(t, sum.Add(must(DecodeSum(input))))
	}
	for name, withLost := range secrets {
		var masks []mask
		for i, secret := range withLost {
			masks = append(masks, v.pairMask(secret, lost, i))
		}
		total, err := v.remove(t.Context(), &sum, masks)
		opens := err == nil && r.holds(total, set.without(lost))
		if opens != (name == "the unshared secret") {
			t.Errorf("with %s the sum opens: %v", name, opens)
		}
	}
}
