package secagg

import (
	"errors"
	"testing"
)

// second makes the members of a fixed set mask their second inputs, and returns those inputs by
// member.
func (r *round) second(set Set) map[int]*Sum {
	r.Helper()
	v, err := r.group.SetView(set, r.layout)
	ok(r, err)
	inputs := map[int]*Sum{}
	for i := range set.All() {
		payload, err := r.nodes[i].MaskInSet(nil, set, r.layout, r.input(i))
		ok(r, err)
		inputs[i], err = v.ReadInput(i, payload)
		ok(r, err)
	}
	return inputs
}

// Shares reveal mask keys, but even all of those keys cannot unmask the sum of an incomplete fixed
// set.
func TestGuardOnlyAWholeSetOpens(t *testing.T) {
	r, set := newRound(t, 6, usual), setOf(1, 2, 4)
	lost := maskKey(r.nodes[4].seeds[pairSeed].Bytes())
	inputs := r.share(r.all()).open(r.all()).second(set)
	v := must(r.group.SetView(set, r.layout))
	var sum Sum
	ok(t, errors.Join(sum.Add(inputs[1]), sum.Add(inputs[2])))
	if _, err := v.OpenSet(t.Context(), &sum); !errors.Is(err, ErrTooFew) {
		t.Errorf("two of three: %v", err)
	}
	var recovered []mask
	for _, i := range []int{1, 2} {
		recovered = append(recovered, v.pairMask(must(sharedSecret(lost, r.group.Members[i].mask)), 4, i))
	}
	for _, masks := range [][]mask{nil, recovered} {
		if _, err := v.remove(t.Context(), &sum, masks); !errors.Is(err, ErrBadSum) {
			t.Errorf("two of three, with %d recovered masks: %v", len(masks), err)
		}
	}
	ok(t, sum.Add(inputs[4]))
	if total, err := v.OpenSet(t.Context(), &sum); err != nil || !r.holds(total, set) {
		t.Errorf("the whole set does not give its sum: %v", err)
	}
	r.finish(setOf(0, 1, 2, 3)).wantSum(setOf(0, 1, 2, 3))
}

func TestGuardANodeChecksItsSet(t *testing.T) {
	r := newRound(t, 7, Terms{2, 4}, func(i int, c *Config) {
		c.Job = usual
		if i == 0 {
			c.Owner = Demand{usual, pins(1, 2, 3)}
		}
	})
	r.share(r.all()).open(r.all())
	for why, set := range map[string]Set{"of two": setOf(0, 1), "without the node": setOf(1, 2, 3),
		"of strangers": setOf(0, 4, 5), "with one stranger": setOf(0, 1, 4), "too wide": setOf(0, 1, 9)} {
		if _, err := r.nodes[0].MaskInSet(nil, set, r.layout, r.input(0)); err == nil {
			t.Errorf("the node takes a set %s", why)
		}
	}
	r.second(setOf(0, 1, 2))
	if _, err := r.nodes[0].MaskInSet(nil, setOf(0, 1, 3), r.layout, r.input(0)); err == nil {
		t.Error("the node masks for a second set")
	}
}
