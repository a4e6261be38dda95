package secagg

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestTheSumIsExactWhenNodesAreLostInEveryStep(t *testing.T) {
	for _, cipher := range []Cipher{AES, ChaCha20} {
		r := newRound(t, 10, usual) // t = 6
		wide := []Section{{2*chunkLength + 5, 32, true, false, false}, {5, 33, true, false, false},
			{2*chunkLength + 3, 11, true, false, true}, {7, 60, true, false, true}}
		r.layout = Layout{cipher, append(wide, small.Sections...)}
		sharers := r.all().without(4)
		survivors := sharers.without(0).without(7)
		signers := survivors.without(2)
		r.share(sharers).mask(survivors).confirm(signers, survivors).answer(signers)
		r.wantSum(survivors)
	}
}

func TestAFullGroupSumsWithOnlyTheThresholdLeft(t *testing.T) {
	tier.Long.Require(t)
	r := newRound(t, MaxGroup, usual)
	survivors := r.all() &^ fullSet(31)
	r.share(r.all()).finish(survivors).wantSum(survivors)
}

// lie corrupts a member's share of a dealer's seed, and signs the member's response again.
func (r *round) lie(member, dealer int) {
	shares := r.answers[member][:r.view.sharers.Len()*shareSize]
	shares[r.view.sharers.rank(dealer)*shareSize] ^= 1
	survivors := r.prepared[member].survivors
	r.answers[member] = sign(identity(member), "answer", outcome(r.view.digest, survivors), shares)
}

func TestGuardAWrongShareIsNamedAndReplaced(t *testing.T) {
	r := newRound(t, 6, usual) // t = 4
	survivors := r.all().without(5)
	r.share(r.all()).finish(survivors)
	r.lie(0, 2) // a share of a survivor's seed
	r.lie(1, 5) // a share of the dropped node's key
	faults := []Fault{{WrongShare, 0}, {WrongShare, 1}}
	r.wantSum(survivors, faults...)

	r.answers = only(r.answers, setOf(0, 1, 2, 3))
	_, got, err := r.unmask(survivors)
	if !errors.Is(err, ErrTooFew) || !slices.Equal(got, faults) {
		t.Errorf("without a share to spare: %v, %v", got, err)
	}
}

func TestGuardAWrongDealerIsNamed(t *testing.T) {
	for seed, survivors := range []Set{ownSeed: setOf(0, 1, 2, 3), pairSeed: setOf(0, 2, 3)} {
		r := newRound(t, 4, usual)
		r.nodes[1].seeds[seed] = *abscissa(7)
		total, faults, err := r.share(r.all()).finish(survivors).unmask(survivors)
		if total != nil || !errors.Is(err, ErrBadSum) ||
			!slices.Equal(faults, []Fault{{WrongDealer, 1}}) {
			t.Errorf("seed %d: %v, %v", seed, faults, err)
		}
	}
}

func TestGuardAWrongMaskReleasesNothing(t *testing.T) {
	r := newRound(t, 3, usual)
	r.share(r.all()).open(r.all())
	r.nodes[1].pairs[2][0] ^= 1
	total, faults, err := r.finish(r.all()).unmask(r.all())
	if total != nil || faults != nil || !errors.Is(err, ErrBadSum) {
		t.Errorf("%v, %v", faults, err)
	}
}

func TestEveryFlippedBitOfAnInputIsFound(t *testing.T) {
	r := newRound(t, 3, usual)
	r.layout = Layout{AES, []Section{{3, 13, true, false, false}, {2, 64, false, false, false}}}
	r.share(r.all()).finish(r.all())
	others, seeds := r.sum(setOf(1, 2)), recovered(r)
	found := func() bool {
		sum, err := r.view.ReadInput(0, r.inputs[0])
		if err != nil {
			return true
		}
		ok(t, sum.Add(others))
		var masks []mask
		for i, seed := range seeds {
			masks = append(masks, r.view.ownMask(seed, i, true))
		}
		_, err = r.view.remove(t.Context(), sum, masks)
		return errors.Is(err, ErrBadSum)
	}
	if found() {
		t.Fatal("the right input was refused")
	}
	for bit := range 8 * len(r.inputs[0]) {
		r.inputs[0][bit/8] ^= 1 << (bit % 8)
		if !found() {
			t.Errorf("bit %d went unnoticed", bit)
		}
		r.inputs[0][bit/8] ^= 1 << (bit % 8)
	}
	// In a checksum modulo 2^64 with odd coefficients, flipping two top bits would cancel out.
	end := len(r.inputs[0])
	r.inputs[0][end-1] ^= 0x80
	r.inputs[0][end-9] ^= 0x80
	if !found() {
		t.Error("two top bits went unnoticed")
	}
}

// recovered returns the seeds recovered in a round in which all members responded.
func recovered(r *round) (seeds [][]byte) {
	rec := recovery{View: r.view, survivors: r.all(), shares: r.shares, answers: r.answers}
	for i := range r.nodes {
		seeds = append(seeds, must(rec.seed(i)))
	}
	return seeds
}

func TestSumsAtTheLimitsAreExactAndWrapsAreFound(t *testing.T) {
	for _, c := range []struct {
		Section
		values [3]int64
		wraps  bool
	}{
		{Section{70, 8, true, false, false}, [3]int64{42, 42, 43}, false},
		{Section{70, 8, true, false, false}, [3]int64{42, 43, 43}, true},
		{Section{70, 8, true, false, false}, [3]int64{-128, -128, 127}, true},
		{Section{70, 8, true, false, false}, [3]int64{-128, -127, 127}, false},
		{Section{70, 1, false, false, false}, [3]int64{1, 0, 1}, true},
		{Section{2, 64, true, false, false}, [3]int64{math.MinInt64, -1, 1}, false},
		{Section{2, 64, true, false, false}, [3]int64{math.MaxInt64, 0, 1}, true},
		{Section{2, 64, false, false, false}, [3]int64{math.MaxInt64, math.MaxInt64, 1}, false},
		{Section{2, 64, false, false, false}, [3]int64{-1, 0, 1}, true},
	} {
		r := newRound(t, 3, usual)
		r.layout = Layout{AES, []Section{c.Section}}
		r.value = func(node, _, _ int) int64 { return c.values[node] }
		total, _, err := r.share(r.all()).finish(r.all()).unmask(r.all())
		if c.wraps != errors.Is(err, ErrBadSum) || !c.wraps && !r.holds(total, r.all()) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// If the check word were not masked, it could be used to confirm a guess of a node's input.
func TestTheCheckWordOfAnInputIsMasked(t *testing.T) {
	r := newRound(t, 3, usual)
	r.value = func(_, _, _ int) int64 { return 0 }
	r.share(r.all()).finish(r.all())
	for i, seed := range recovered(r) {
		word := r.sum(setOf(i)).check
		if word == 0 || word == r.view.ownMask(seed, i, false).check {
			t.Errorf("the check word of node %d shows that its input is zero", i)
		}
	}
}

func TestTheCoordinatorRefusesMessagesOfOthers(t *testing.T) {
	r := newRound(t, 4, usual)
	all, fewer := r.all(), r.all().without(3)
	r.share(all).finish(all)
	g, v, ctx := r.group, r.view, t.Context()
	second := func(_ any, err error) error { return err }
	third := func(_, _ any, err error) error { return err }
	other := must(g.View(fewer, small))
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	for i, err := range []error{
		second(ReadKeys(someWork, name(0), public(0), r.nodes[1].Keys())),
		g.CheckShares(0, r.shares[1]), g.CheckShares(4, r.shares[1]), g.CheckShares(-1, nil),
		second(g.Boxes(3, only(r.shares, fewer))), second(g.Boxes(0, only(r.shares, setOf(0, 1)))),
		second(g.View(all.With(4), small)), second(g.View(all, Layout{Cipher: 2})),
		second(g.View(all, Layout{AES, []Section{{1, 65, false, false, false}}})),
		second(g.View(all, Layout{AES, []Section{{math.MaxInt32, 8, false, false, false}}})),
		second(v.ReadInput(0, r.inputs[1])), second(other.ReadInput(0, r.inputs[0])),
		second(v.ReadInput(0, r.sum(setOf(0, 1)).Encode(nil))),
		second(v.ReadInput(-1, r.inputs[0])),
		v.CheckConfirmation(0, all, r.confirmations[1]), v.CheckConfirmation(64, all, nil),
		v.CheckConfirmation(0, fewer, r.confirmations[0]),
		v.CheckAnswer(0, all, r.answers[1]), v.CheckAnswer(0, fewer, r.answers[0]),
		second(g.Certificate(only(r.confirmations, setOf(0, 1)))),
		third(v.Unmask(ctx, &Sum{}, r.shares, r.answers)),
		third(v.Unmask(ctx, r.sum(fewer), r.shares, only(r.answers, fewer))),
		third(v.Unmask(ctx, r.sum(all), only(r.shares, fewer), r.answers)),
		third(v.Unmask(ctx, r.sum(all), r.shares, r.confirmations)),
		third(v.Unmask(cancelled, r.sum(all), r.shares, r.answers)),
	} {
		if err == nil {
			t.Errorf("case %d passed", i)
		}
	}
}
