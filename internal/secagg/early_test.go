package secagg

import "testing"

func TestGroupThatNeedsAllUnmasksWithoutACertificate(t *testing.T) {
	r := newRound(t, 3, Terms{HideAmong: 2})
	all := r.all()
	r.share(all).mask(all)
	if _, err := r.nodes[0].UnmaskEarly(); err == nil {
		t.Error("the node replied before it had confirmed")
	}
	r.confirm(all, all)
	for i, node := range r.nodes {
		answer, err := node.UnmaskEarly()
		ok(t, err)
		ok(t, r.view.CheckAnswer(i, all, answer))
		r.answers[i] = answer
	}
	r.wantSum(all)
}

// With three sharers of four, the other members may have been shown a fourth, and can then confirm
// that this node has dropped out.
func TestGuardGroupThatToleratesDropOutsNeedsACertificate(t *testing.T) {
	for _, sharers := range []Set{setOf(0, 1, 2), setOf(0, 1, 2, 3)} {
		r := newRound(t, 4, Terms{HideAmong: 2})
		r.share(sharers).mask(sharers).confirm(sharers, sharers)
		if _, err := r.nodes[0].UnmaskEarly(); err == nil {
			t.Errorf("%d sharers: the node replied early", sharers.Len())
		}
	}
}
