package fedavg

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/encoding/intcodec"
)

// along returns the projection of got onto want, and the distance between got and want. Both
// results are relative to the length of want.
func along(got, want []float32) (share, off float64) {
	var dot, squared, differ float64
	for i, w := range want {
		g, w := float64(got[i]), float64(w)
		dot, squared, differ = dot+g*w, squared+w*w, differ+(g-w)*(g-w)
	}
	return dot / squared, math.Sqrt(differ / squared)
}

// Even if most coordinates round to zero, the mean of many updates approximates the true delta.
func TestCoarseRoundingIsUnbiased(t *testing.T) {
	v := newVoters(t, largeModelParams, Settings{})
	v.honest(.01)
	delta := v.delta(.01)
	var updates []*Update
	for range 25 {
		updates = append(updates, v.update(delta))
	}
	if bits := 8 * float64(updates[0].Bytes()) / largeModelParams; bits > 1.3 {
		t.Errorf("%.2f bits a parameter", bits)
	}
	if share, off := along(v.round(updates...), delta); math.Abs(share-1) > .01 || off > .35 {
		t.Errorf("the mean goes %v of the way, and is off by %v", share, off)
	}
}

// A clipped update passes the coordinators' checks and keeps nearly all of its norm.
func TestClipWithAdaptiveSteps(t *testing.T) {
	for _, size := range []int{2, 300, largeModelParams} {
		v := newVoters(t, size, Settings{Privacy: Privacy{Clip: 1}})
		for _, norm := range []float64{30, 30, 1, 1, .3, .1} {
			delta := v.delta(1)
			scale := norm / lengthOf(delta)
			for i := range delta {
				delta[i] *= float32(scale)
			}
			next := v.round(v.update(delta))
			share, _ := along(next, delta)
			if want := min(1, 1/norm); size > 2 && !withinFactor(share, want, 1.05) {
				t.Errorf("%d parameters, norm %v: %v is left, want %v", size, norm, share, want)
			}
			if got := lengthOf(next); got > 1+1e-6 {
				t.Errorf("%d parameters, norm %v: the model moves by %v", size, norm, got)
			}
		}
	}
}

func lengthOf(v []float32) (length float64) {
	for _, x := range v {
		length = math.Hypot(length, float64(x))
	}
	return length
}

func TestTrimMovesFewIntegers(t *testing.T) {
	q := []int32{1, -1, 0, 1, -1, 1, 0, -1}
	trimToNorm(q, 4, rand.NewPCG(1, 1))
	if squared := dot(q, q); squared != 4 {
		t.Errorf("%v, want four ones", q)
	}
}

// Three nodes have nearly the same delta. No robust rule may reduce that delta to zero, and norms
// and radii in the rule's settings must keep their meaning when the quantisation step changes.
func TestRulesWithAdaptiveSteps(t *testing.T) {
	for _, rule := range []RobustSettings{
		{Rule: "median"}, {Rule: "trimmed-mean", F: 1}, {Rule: "geometric-median", Smoothing: .1},
		{Rule: "centred-clipping", Radius: .5}, {Rule: "norm-bound", Norm: 1},
	} {
		v := newVoters(t, largeModelParams, Settings{Robust: rule})
		exact, err := (&Settings{Robust: rule, Architecture: v.a.Network.Architecture()}).Algorithm(
			[]int{largeModelParams - 1}, 1)
		must(t, err)
		exact.Strategy = v.a.Strategy
		plain := *v
		plain.a, plain.state = exact, exact.FirstState()
		plain.client, err = NewClient(exact)
		must(t, err)
		for round, rms := range []float64{.01, .005, .002} {
			var coded, fine []*Update
			for _, delta := range [][]float32{v.delta(rms), v.delta(rms), v.delta(rms / 2)} {
				coded, fine = append(coded, v.update(delta)), append(fine, plain.update(delta))
			}
			if share, off := along(v.round(coded...), plain.round(fine...)); math.Abs(share-1) > .02 ||
				off > .2 {
				t.Errorf("%s, round %d: %v of the exact result, off by %v", rule.Rule, round+1, share, off)
			}
		}
	}
}

// However coarse the quantisation, the server state equals the mean of the nodes' local states.
// Each of SCAFFOLD's vectors has its own quantisation step.
func TestMemoriesMirrorTheServer(t *testing.T) {
	for _, s := range []StrategySettings{{Name: "scaffold"}, {Name: "feddyn", Alpha: .5}} {
		a := line(t, Settings{Strategy: s, Compression: byCodec,
			Local: LocalSettings{Epochs: 2, LearningRate: .01}})
		client, err := NewClient(a)
		must(t, err)
		w, state := work(a), a.FirstState()
		w.Shared, w.Steps = a.Shared(state), []int32{-3 * intcodec.StepsPerOctave,
			intcodec.StepsPerOctave}[:a.ballots()]
		u, err := client.Update(t.Context(), w)
		must(t, err)
		sum := NewSum(a.Shape())
		must(t, sum.Add(u))
		_, err = a.At(w.Steps).Combine(w.Global, state, Counted{Sum: sum, Fleet: 1})
		must(t, err)
		if _, off := along(state[0], client.Memory()[0]); !(off < 1e-5) {
			t.Errorf("%s: the server has %v, the node %v", s.Name, state[0], client.Memory()[0])
		}
		sum = NewSum(a.Shape())
		w = work(a)
		u, err = client.Update(t.Context(), w)
		must(t, err)
		must(t, sum.Add(u))
		// SCAFFOLD's second vector is the delta divided by 2 local steps at a learning rate of
		// 0.01, so it is 50 times as large.
		if next := a.NextSteps(1, sum); s.Name == "scaffold" &&
			!withinFactor(intcodec.StepSize(next[1])/intcodec.StepSize(next[0]), 50, 2) {
			t.Errorf("scaffold's steps are %v", next)
		}
	}
}
