package fedavg

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/intcodec"
	"choir.example/model"
)

var byCodec = Compression{Codec: CodecAdaptive}

// handedIn is FedAvg without training: each node sends its single example as its delta.
type handedIn struct{ FedAvg }

func (handedIn) Local(l *Local) error {
	for i, x := range l.work.X {
		l.Params[i] += x
	}
	return nil
}

// voters runs rounds with the adaptive codec. Each round starts from an all-zero model.
type voters struct {
	t      *testing.T
	a      *Algorithm
	client *Client
	noise  []float32 // normally distributed; twice as long as a delta
	rng    *rand.Rand
	state  [][]float32
	steps  []int32
}

// newVoters returns voters for a linear model with size parameters.
func newVoters(t *testing.T, size int, s Settings) *voters {
	t.Helper()
	s.Architecture, s.Compression = model.Architecture{Name: "linear"}, byCodec
	a, err := s.Algorithm([]int{size - 1}, 1)
	must(t, err)
	a.Strategy = handedIn{FedAvg{Rate: 1}}
	v := &voters{t: t, a: a, rng: rand.New(rand.NewPCG(1, 2)), state: a.FirstState()}
	v.client, err = NewClient(a)
	must(t, err)
	for range 2 * size {
		v.noise = append(v.noise, float32(v.rng.NormFloat64()))
	}
	return v
}

// delta returns a random delta with the given root mean square.
func (v *voters) delta(rms float64) []float32 {
	n := v.a.Size() - 1
	x := slices.Clone(v.noise[v.rng.IntN(n):][:n])
	for i := range x {
		x[i] *= float32(rms)
	}
	return x
}

func (v *voters) update(delta []float32) *Update {
	u, err := v.client.Update(v.t.Context(), Work{Global: make([]float32, v.a.Size()), X: delta,
		Y: []float32{0}, Seed: v.rng.Uint64(), Round: 1, Steps: v.steps})
	must(v.t, err)
	return u.Clone()
}

// round checks and combines the updates, adapts the quantisation steps, and returns the new model.
func (v *voters) round(updates ...*Update) []float32 {
	v.t.Helper()
	a := v.a.At(v.steps)
	c := Counted{Sum: NewSum(a.Shape()), Fleet: len(updates), Round: 1}
	for i, u := range updates {
		must(v.t, u.Check(a.Shape()))
		must(v.t, c.Sum.Add(u))
		c.Each = append(c.Each, Named{fmt.Sprint(i), u})
	}
	next, err := a.Combine(make([]float32, a.Size()), v.state, c)
	must(v.t, err)
	before := v.steps
	v.steps = a.NextSteps(1, c.Sum)
	must(v.t, intcodec.CheckStep(before, v.steps))
	return next
}

// honest runs a round with one honest node and returns the next quantisation step.
func (v *voters) honest(rms float64) float64 {
	v.round(v.update(v.delta(rms)))
	return v.step()
}

func (v *voters) step() float64 { return v.a.At(v.steps).GridOf(0).Step() }

// withinFactor reports whether got differs from want by at most the given factor.
func withinFactor(got, want, factor float64) bool {
	return got <= want*factor && got >= want/factor
}

func TestStepIsInPlaceByRoundTwo(t *testing.T) {
	for _, rms := range []float64{3e-9, 1e-6 / 3, 1e-4, .02, 1.5} {
		v := newVoters(t, largeModelParams, Settings{})
		delta := v.delta(rms)
		for i, x := range v.round(v.update(delta))[:len(delta)] {
			if math.Abs(float64(x-delta[i])) > 4e-6 {
				t.Fatalf("rms %v: round 1 makes %v of %v", rms, x, delta[i])
			}
		}
		if !withinFactor(v.step(), stepToRMS*rms, 1.6) {
			t.Errorf("rms %v: round 2 has step %v", rms, v.step())
		}
		if step := v.honest(rms); !withinFactor(step, stepToRMS*rms, 1.1) {
			t.Errorf("rms %v: round 3 has step %v", rms, step)
		}
	}
}

func TestRangeHoldsForTheFirstRound(t *testing.T) {
	for limit, cut := range map[float64]bool{0: true, 1024: false} {
		a := line(t, Settings{Compression: Compression{Codec: CodecAdaptive, Range: limit},
			Local: LocalSettings{LearningRate: 10}})
		client, err := NewClient(a)
		must(t, err)
		if _, err = client.Update(t.Context(), work(a)); err != nil || (client.Saturated() > 0) != cut {
			t.Errorf("range %v: %d coordinates are cut, %v", limit, client.Saturated(), err)
		}
	}
}

func TestSmallModelsGetFinerSteps(t *testing.T) {
	for size, ratio := range map[int]float64{256: 1. / 64, 4096: 1. / 4} {
		v := newVoters(t, size, Settings{})
		v.honest(.01)
		if !withinFactor(v.honest(.01), ratio*.01, 1.25) {
			t.Errorf("%d parameters: step %v, want %v", size, v.step(), ratio*.01)
		}
	}
}

// A differentially private update is mostly noise, so extra variance from rounding would cost
// accuracy just as a smaller epsilon does. In this test, small nodes outvote a node that has ten
// times as many rows and therefore a tenth of their noise.
func TestRoundingAddsLittleToAPrivateUpdatesNoise(t *testing.T) {
	const small, large = .01, .001 // root mean squares
	v := newVoters(t, largeModelParams, Settings{})
	private := *v.a
	private.Privacy.Protect = ProtectExample
	v.steps = []int32{intcodec.NearestStep(private.stepRatio(0) * small)}
	delta, added := v.delta(large), 0.
	for i, x := range v.round(v.update(delta))[:len(delta)] {
		added += math.Pow(float64(x-delta[i])/large, 2) / float64(len(delta))
	}
	if added > .02 {
		t.Errorf("rounding adds %.3f of the noise's variance", added)
	}
}

// The quantisation step tracks a learning rate that warms up, drops to a tenth and then decays.
// Rounds with all-zero updates leave the step unchanged, including at the start.
func TestStepFollowsTheUpdates(t *testing.T) {
	v, last := newVoters(t, 4096, Settings{}), 0.
	v.honest(0)
	if v.steps != nil {
		t.Fatalf("steps %v after a first round of zeros", v.steps)
	}
	for i, rms := range []float64{1e-3, 3e-3, .01, .03, .003, .002, 0, 0, 0, 0, .002, 2e-4, 2e-5} {
		if rms > 0 {
			last = rms
		}
		if step := v.honest(rms); !withinFactor(step, last/4, 1.6) {
			t.Errorf("round %d: step %v after updates of %v", i, step, last)
		}
	}
	before := v.step()
	if v.honest(1) != 4*before || v.honest(1e-12) != before/4 {
		t.Error("a step does not rise by 4 and fall by 16 at most")
	}
}

// From round 1 on, a Byzantine node with the maximum weight sends the largest integers and votes
// for the smallest or largest quantisation step. With two honest nodes, the step stays between
// their votes. With one honest node, the Byzantine node can only keep the step from changing.
func TestByzantineNodeCannotMoveTheStep(t *testing.T) {
	for _, end := range []int{0, ballotLen - 1} {
		three, two := newVoters(t, 4096, Settings{}), newVoters(t, 4096, Settings{})
		lie := three.update(three.delta(1e6))
		lie.Weight = MaxWeight
		clear(lie.Scalars)
		lie.Scalars[end] = 1
		for round := range 30 {
			three.round(three.update(three.delta(.01)), lie, three.update(three.delta(.02)))
			if !withinFactor(three.step(), .0141/4, 2) {
				t.Fatalf("votes for %d: step %v after round %d", end, three.step(), round+1)
			}
			two.round(two.update(two.delta(.01)), lie)
			if step := two.step(); step < intcodec.StepSize(intcodec.FirstStep) || step > 1.5*.01/4 {
				t.Fatalf("votes for %d: step %v of two nodes after round %d", end, step, round+1)
			}
		}
	}
}

func TestBallotHoldsOneVote(t *testing.T) {
	v := newVoters(t, 16, Settings{})
	for name, spoil := range map[string]func(b []int64){
		"no vote":          func(b []int64) {},
		"two votes":        func(b []int64) { b[0], b[31] = 1, 1 },
		"a heavy vote":     func(b []int64) { b[3] = 2 },
		"a vote against":   func(b []int64) { b[0], b[1], b[2] = -1, 1, 1 },
		"one, and a heavy": func(b []int64) { b[0], b[5] = 1, 9 },
	} {
		u := v.update(v.delta(1))
		clear(u.Scalars)
		spoil(u.Scalars)
		payload := (&Payload{Update: *u}).Encode()
		_, streamed := v.a.Shape().Scan(bytes.NewReader(payload), int64(len(payload)))
		for _, err := range []error{u.Check(v.a.Shape()), streamed} {
			if err == nil || !strings.Contains(err.Error(), "one vote") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestMedianOfVotes(t *testing.T) {
	for _, c := range []struct {
		votes      []int64
		stay, want int32
	}{
		{[]int64{0, 1, 0, 0}, 3, 1},
		{[]int64{1, 1, 0, 1}, 3, 1},
		{[]int64{1, 0, 0, 1}, 2, 2},
		{[]int64{1, 1, 0, 0}, 3, 1},
		{[]int64{0, 0, 2, 2}, 0, 2},
		{[]int64{3, 0, 0, 2}, 2, 0},
	} {
		if got := medianChoice(c.votes, c.stay); got != c.want {
			t.Errorf("%v, stay at %d: %d, want %d", c.votes, c.stay, got, c.want)
		}
	}
}

func TestCodecRefusals(t *testing.T) {
	with := func(c Compression) Settings {
		c.Codec = CodecAdaptive
		return Settings{Compression: c}
	}
	for want, s := range map[string]Settings{
		"expected adaptive":      {Compression: Compression{Codec: "zip"}},
		"bits has no effect":     with(Compression{Bits: 8}),
		"range is -1":            with(Compression{Range: -1}),
		"rounding has no effect": with(Compression{Rounding: "nearest"}),
		"sparse has no effect":   with(Compression{Sparse: true}),
		"synchronous rounds":     {Compression: byCodec, Strategy: StrategySettings{Name: "fedbuff"}},
	} {
		s.Architecture.Name = "linear"
		if _, err := s.Algorithm([]int{1}, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	for _, c := range []struct {
		Compression
		steps []int32
	}{{Compression{}, []int32{0}}, {byCodec, []int32{0, 0}}, {byCodec, []int32{1 << 30}}} {
		a := line(t, Settings{Compression: c.Compression})
		client, err := NewClient(a)
		must(t, err)
		w := work(a)
		w.Steps = c.steps
		if _, err := client.Update(t.Context(), w); err == nil {
			t.Errorf("codec %q trains with steps %v", c.Codec, c.steps)
		}
	}
}
