package updatecodec_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
)

const rotatedLength = 5000

// adaptive returns a round of a job with the codec, before any steps are set.
func adaptive(length int) updatecodec.Round {
	r := vectors(length, fedavg.MaxQ)
	r.Adaptive, r.Spacing, r.Number = true, 0x1p-21, 2
	return r
}

// uneven returns updates like those of a model with an embedding table. Each node updates a few
// rows of its own, and all nodes agree on the last layer, whose values are far larger.
func uneven(length int, scale float64, weights ...int64) (all []*fedavg.Update) {
	for node, w := range weights {
		q, random := make([]int32, length), rand.New(rand.NewPCG(uint64(node), 3))
		for k := range 50 {
			q[(50*node+k)%length] = int32(scale * random.NormFloat64())
			q[length-1-k%10] = int32(scale * (10 + random.NormFloat64()))
		}
		all = append(all, update(w, q...))
	}
	return all
}

func weightsOf(updates []*fedavg.Update) (weights []uint64) {
	for _, u := range updates {
		weights = append(weights, uint64(u.Weight))
	}
	return weights
}

// after returns r with the steps derived from the exact sum of the updates.
func after(t testing.TB, r updatecodec.Round, updates []*fedavg.Update) updatecodec.Round {
	r.Steps = r.NextSteps(nil, plainSum(t, r.Shape, updates...), weightsOf(updates))
	return r
}

func unmasked(t testing.TB, r updatecodec.Round, seed uint64, updates ...*fedavg.Update) (
	*fedavg.Sum, error,
) {
	var held []*updatecodec.PendingUpdate
	for _, u := range updates {
		held = append(held, must(r.NewPending(u, seed))(t))
	}
	return r.Unmasked(1024, false, held...)
}

// relativeError returns |got − want| / |want|.
func relativeError(got, want []int64) float64 {
	var off, length float64
	for k, x := range want {
		off, length = off+math.Pow(float64(got[k]-x), 2), length+math.Pow(float64(x), 2)
	}
	return math.Sqrt(off / length)
}

func TestRotatedSumsHaveOneErrorInGroupsOfAnySize(t *testing.T) {
	for nodes, bits := range map[int]int{3: 9, 10: 10, 16: 10, 64: 11} {
		updates := uneven(rotatedLength, 1000, slices.Repeat([]int64{1000, 700}, 32)[:nodes]...)
		r := after(t, adaptive(rotatedLength), updates)
		sum, want := must(unmasked(t, r, 1, updates...))(t), plainSum(t, r.Shape, updates...)
		if e := relativeError(sum.Vectors[0], want.Vectors[0]); e > .125 {
			t.Errorf("%d nodes: relative error %.3f", nodes, e)
		}
		if s := updatecodec.Layout(r, 1024, weightsOf(updates), false).Sections[0]; s.Bits != bits ||
			s.Length != rotatedLength {
			t.Errorf("%d nodes send %+v, want %d bits and no padding", nodes, s, bits)
		}
	}
}

func TestRotatedSumsAreUnbiased(t *testing.T) {
	const draws = 100
	updates := uneven(rotatedLength, 1000, 1000, 10, 300)
	r, mean := after(t, adaptive(rotatedLength), updates), make([]int64, rotatedLength)
	for seed := range uint64(draws) {
		for k, x := range must(unmasked(t, r, seed, updates...))(t).Vectors[0] {
			mean[k] += x / draws
		}
	}
	if e := relativeError(mean, plainSum(t, r.Shape, updates...).Vectors[0]); e > .0125 {
		t.Errorf("the mean of %d sums is off by %.4f, want a tenth of one sum's error", draws, e)
	}
}

// Two nodes' updates cancel out, so their individual values can lie far outside the ring.
func TestOnlyTheRotatedSumMustFit(t *testing.T) {
	updates := uneven(rotatedLength, 1000, 900, 900, 500, 300, 800)
	r := after(t, adaptive(rotatedLength), updates)
	for k := range rotatedLength {
		updates[0].Vectors[0][k] += 1 << 20
		updates[1].Vectors[0][k] -= 1 << 20
	}
	sum := newGroup(t, r, updates...).sum(4) // one member drops out
	if e := relativeError(sum.Vectors[0], plainSum(t, r.Shape, updates[:4]...).Vectors[0]); e > .15 {
		t.Errorf("relative error %.3f", e)
	}
}

func TestGuardAWrapOfTheNarrowRingIsFound(t *testing.T) {
	weights := []int64{900, 500, 700}
	r := after(t, adaptive(rotatedLength), uneven(rotatedLength, 1000, weights...))
	for growth, wraps := range map[float64]bool{4: false, 16: true, 500: true} {
		g := newGroup(t, r, uneven(rotatedLength, 1000*growth, weights...)...)
		_, masked := g.unmask(g.payloads(3))
		_, plain := r.Unmasked(g.Unit, false, g.held...)
		for _, err := range []error{masked, plain} {
			if (err != nil) != wraps || wraps && !errors.Is(err, secagg.ErrWrapped) ||
				errors.Is(err, secagg.ErrBadSum) {
				t.Errorf("updates grow %v times: %v", growth, err)
			}
		}
	}
}

// However small a coordinator claims the sums are, undoing the rotation must not reveal weight·q.
func TestGuardARotatedRowIsNoMultipleOfItsWeight(t *testing.T) {
	const weight = 1009
	r := adaptive(rotatedLength)
	r.Steps = []int32{intcodec.FinestStep}
	u := drawn(vectors(rotatedLength, 7), 1, weight)[0]
	zeros := update(5, make([]int32, rotatedLength)...)
	near := 0
	for _, x := range must(unmasked(t, r, 1, u, zeros, zeros))(t).Vectors[0] {
		near += count((x%weight+weight+50)%weight < 100)
	}
	if near > rotatedLength/8 {
		t.Errorf("%d of %d coordinates are near a multiple of the weight, want a tenth", near,
			rotatedLength)
	}
}

func TestGuardTheRotatedDitherFollowsTheUpdate(t *testing.T) {
	r := adaptive(rotatedLength)
	r.Steps = []int32{-44}
	u := uneven(rotatedLength, 100, 1000)[0]
	sent := func() []int64 { return must(unmasked(t, r, 1, u))(t).Vectors[0] }
	truth, again := sent(), sent()
	u.Vectors[0][0]++
	if e := relativeError(sent(), truth); e < .5 || !slices.Equal(truth, again) {
		t.Errorf("a close guess foresees the rounding up to %.2f, or it does not repeat", e)
	}
}

func TestLightSurvivorsKeepTheirSum(t *testing.T) {
	updates := uneven(rotatedLength, 100_000, 2, 3, 2, 3, 1000)
	r := after(t, adaptive(rotatedLength), updates)
	sum := newGroup(t, r, updates...).sum(4)
	if e := relativeError(sum.Vectors[0], plainSum(t, r.Shape, updates[:4]...).Vectors[0]); e > 1 {
		t.Errorf("without the heavy member the relative error is %.1f", e)
	}
}

func TestRotatedSumsKeepTheirBounds(t *testing.T) {
	full := update(1000, slices.Repeat([]int32{fedavg.MaxQ}, rotatedLength)...)
	updates := []*fedavg.Update{full, full, full}
	must(unmasked(t, after(t, adaptive(rotatedLength), updates), 1, updates...))(t)

	at := update(1000, slices.Repeat([]int32{100}, rotatedLength)...)
	r := after(t, adaptive(rotatedLength), []*fedavg.Update{at, at, at})
	r.Shape.ClipSquared = 100 * 100 * rotatedLength
	must(unmasked(t, r, 1, at, at, at))(t)
	held := must(r.NewPending(at, 1))(t)
	r.Shape.ClipSquared /= 4
	if _, err := r.Unmasked(1024, false, held, held, held); err == nil {
		t.Error("a sum of twice the clip norm passes")
	}
}

func TestGuardStepsFollowSumsByABoundedFactor(t *testing.T) {
	weights := []int64{900, 500, 700}
	r := after(t, adaptive(rotatedLength), uneven(rotatedLength, 1000, weights...))
	for scale, move := range map[float64]int32{
		0: -2, 1000: 0, 2000: 4, 100_000: intcodec.MaxStepRise,
	} {
		next := after(t, r, uneven(rotatedLength, scale, weights...)).Steps
		if next[0] != r.Steps[0]+move {
			t.Errorf("scale %v moves the step from %v to %v, want by %d", scale, r.Steps, next, move)
		}
	}
	small, larger := plainSum(t, r.Shape, uneven(rotatedLength, 1, weights...)...), r.Steps[0]+3
	if next := r.NextSteps([]int32{larger}, small, []uint64{900, 500, 700}); next[0] != larger {
		t.Errorf("a group with a small sum lowers another's step from %d to %d", larger, next[0])
	}
}

// A coordinator may specify steps for any round, but these rounds must stay exact.
func TestGuardSomeRoundsAreNeverRotated(t *testing.T) {
	shared, without, short := adaptive(rotatedLength), vectors(rotatedLength, 1000), adaptive(4095)
	shared.Shape.Summed = true
	for name, r := range map[string]updatecodec.Round{"shared noise": shared, "no codec": without,
		"short": short} {
		updates := uneven(r.Shape.Vectors[0], 10, 900, 500, 700)
		want := must(unmasked(t, r, 1, updates...))(t)
		r.Steps = []int32{-44}
		if must(unmasked(t, r, 1, updates...))(t).Digest() != want.Digest() ||
			r.NextSteps(nil, want, weightsOf(updates)) != nil {
			t.Errorf("%s: the round has steps", name)
		}
	}
}

// BenchmarkHoldAndMask measures a node's work on a million parameters in a group of 50.
func BenchmarkHoldAndMask(b *testing.B) {
	const length = 1_000_000
	updates := slices.Repeat(uneven(length, 1000, 1000), 50)
	exact := adaptive(length)
	rounds := map[string]updatecodec.Round{"exact": exact, "rotated": after(b, exact, updates)}
	for name, r := range rounds {
		b.Run(name, func(b *testing.B) {
			short := newGroup(b, vectors(1, 1), slices.Repeat([]*fedavg.Update{update(1000, 0)}, 50)...)
			for i := 0; b.Loop(); i++ {
				if i == len(updates) {
					b.Fatal("each of the 50 nodes masks once: use -benchtime 10x")
				}
				short.held[i] = must(r.NewPending(updates[i], 1))(b)
				short.payload(i)
			}
		})
	}
}
