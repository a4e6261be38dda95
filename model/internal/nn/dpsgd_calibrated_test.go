package nn

import (
	"math"
	"slices"
	"testing"

	"choir.example/internal/kernel"
	"choir.example/model/internal/losses"
)

// calibratedSum is clippedSum with calibrated clipping.
func calibratedSum(
	t *testing.T, trainer *Trainer, params, x, y []float32, clip float64, units [][]int32,
) (sum []float32) {
	t.Helper()
	p := noiseless(clip)
	p.Calibrated, p.Units, p.Noise = true, units, func(s []float32) { sum = slices.Clone(s) }
	if _, err := trainer.Train(t.Context(), params, x, y, TrainConfig{Private: p}); err != nil {
		t.Fatal(err)
	}
	return sum
}

// withHead returns a network from privateSpecs with a different last layer and loss.
func withHead(t *testing.T, spec Spec, outputs int, loss string) *Network {
	t.Helper()
	spec.Layers, spec.Loss = slices.Clone(spec.Layers), loss
	spec.Layers[len(spec.Layers)-1].Units = outputs
	return compile(t, spec)
}

func TestOneUnitMovesACalibratedSumByAtMostTheClip(t *testing.T) {
	const clip, examples = .1, 70
	all := everyUnit(examples)
	others := [][]int32{all[60:61], all[61:]}
	heads := []struct {
		loss    string
		outputs int
		labels  []float32
	}{{"logistic", 1, []float32{0, 1}}, {"softmax", 3, []float32{0, 2}},
		{"softmax", maxProbes + 1, []float32{5}}, {"squared", 1, []float32{-1e6, 5, 3e38}},
		{losses.WindowLoss(.1, .9), 3, []float32{1e6}}}
	for _, name := range []string{"dense", "columns", "conv", "graph"} {
		for _, head := range heads {
			n := withHead(t, privateSpecs()[name], head.outputs, head.loss)
			trainer, params, x := newTrainer(t, n, 1), n.Initial(1), n.someInputs(examples)
			for i := range 60 { // identical examples, which maximise the summed gradient
				copy(x[i*n.Inputs():], x[:n.Inputs()])
			}
			largest := 0.0
			for _, label := range head.labels {
				y := slices.Repeat([]float32{label}, examples)
				without := calibratedSum(t, trainer, params, x, y, clip, others)
				for _, rows := range []int{1, 3, 60} {
					with := calibratedSum(t, trainer, params, x, y, clip,
						[][]int32{others[0], all[:rows], others[1]})
					kernel.Axpy(with, -1, without)
					largest = max(largest, euclidean(with))
				}
			}
			if !(largest > .8*clip && largest < 1.0001*clip) {
				t.Errorf("%s, %s of %d: a unit moves the sum by up to %v, want %v", name, head.loss,
					head.outputs, largest, clip)
			}
		}
	}
}

// However a privacy unit divides the clipping norm between the offset (the output bias) and the
// other parameters, its total contribution never exceeds that norm. The preceding units do not
// affect the division.
func TestOffsetAndRestShareExactlyTheClip(t *testing.T) {
	const clip, large = .01, 2*kernel.MaxEvenRows + 1
	n := withHead(t, privateSpecs()["dense"], 1, "squared")
	trainer, params := newTrainer(t, n, 1), n.Initial(1)
	x, all := slices.Repeat(n.someInputs(1), 2*large), everyUnit(2*large)
	sum := func(y []float32, units ...[]int32) []float32 {
		return calibratedSum(t, trainer, params, x, y, clip, units)
	}
	for _, label := range []float32{-40, -7, 2, 5, 9, 12, 1e6} {
		for _, rows := range []int{1, 3, large} {
			y := slices.Repeat([]float32{-3}, 2*large)
			for i := range rows {
				y[i] = label * (1 + float32(i%3)/4)
			}
			unit, before, after := all[:rows], all[large+1:], all[large:large+1]
			alone, moved := sum(y, unit), sum(y, before, unit, after)
			kernel.Axpy(moved, -1, sum(y, before, after))
			checkNear(t, moved, alone, 1e-4)
			// The offset overwrites one coordinate of the clipped gradient, so the norm may be
			// below the clipping norm.
			if norm := euclidean(alone); !(norm > .8*clip && norm < 1.00001*clip) {
				t.Errorf("%d rows with label %v move the sum by %v, want %v", rows, label, norm, clip)
			}
		}
	}
}

// One label in 50 is 7 and the others are -1/7, so the labels have mean 0 and standard deviation 1.
func TestFarLabelsCountInFull(t *testing.T) {
	n := compile(t, Spec{[]int{1}, []LayerSpec{{Kind: "dense", Units: 1}}, "squared"})
	x, y := slices.Repeat([]float32{1}, 50), slices.Repeat([]float32{-1. / 7}, 50)
	y[0] = 7
	params, p := n.Initial(1), noiseless(.1)
	p.Calibrated, p.Steps, p.Divisor = true, 1000, 50
	_, err := newTrainer(t, n, 1).Train(t.Context(), params, x, y, TrainConfig{Private: p, Rate: 1})
	if answer := float64(params[0] + params[1]); err != nil || math.Abs(answer) > .001 {
		t.Errorf("the answer is %v, want 0; error %v", answer, err)
	}
}

func TestOddInputsKeepTheCalibratedBound(t *testing.T) {
	const clip, examples = .1, 12
	all := everyUnit(examples)
	check := func(t *testing.T, n *Network, params []float32) {
		if n.Unclippable() != nil || n.Targets() != 1 {
			return
		}
		trainer, y := newTrainer(t, n, 1), make([]float32, examples)
		for _, odd := range []float64{math.NaN(), 3e38, -1e19} {
			x := n.someInputs(examples)
			x[n.Inputs()-1] *= float32(odd)
			without := calibratedSum(t, trainer, slices.Clone(params), x, y, clip, [][]int32{all[3:]})
			with := calibratedSum(t, trainer, slices.Clone(params), x, y, clip,
				[][]int32{all[:3], all[3:]})
			kernel.Axpy(with, -1, without)
			if moved := euclidean(with); !(moved < 1.0001*clip) {
				t.Errorf("%s: a unit with %v moves the sum by %v", n.spec.Loss, odd, moved)
			}
		}
	}
	for _, spec := range privateSpecs() {
		for loss, outputs := range map[string]int{"logistic": 1, "softmax": 4, "squared": 1} {
			n := withHead(t, spec, outputs, loss)
			check(t, n, n.Initial(1))
		}
	}
	eachFrozen(t, func(t *testing.T, whole, frozen *Network) { check(t, frozen, whole.Initial(1)) })
}

// If the labels are distributed according to the model's own probabilities, the expected gradient
// must be zero.
func TestCalibratedGradientVanishesAtTheTrueProbabilities(t *testing.T) {
	const clip = .01
	for name, spec := range privateSpecs() {
		for _, outputs := range []int{1, 2, 5} {
			loss := "softmax"
			if outputs == 1 {
				loss = "logistic"
			}
			n := withHead(t, spec, outputs, loss)
			trainer, params, x := newTrainer(t, n, 1), n.Initial(1), n.someInputs(1)
			params[n.size-1] = 4 // all classes but the last are rare
			calibrated, plain := make([]float32, n.size), make([]float32, n.size)
			for class := range max(outputs, 2) {
				y := []float32{float32(class)}
				trainer.gradientAt(params, trainer.load(x, y, []int32{0}))
				p := float32(math.Exp(-trainer.forward(1)))
				kernel.Axpy(calibrated, p, calibratedSum(t, trainer, params, x, y, clip, nil))
				kernel.Axpy(plain, p, clippedSum(t, trainer, params, x, y, clip, nil))
			}
			// If calibration tries only one label, the gradients of other labels may still be
			// clipped slightly.
			share := 1e-3
			if trainer.clipper.probes(&Private{Calibrated: true}) == 1 && outputs > 2 {
				share = .25
			}
			if got := euclidean(calibrated); !(got < share*euclidean(plain)) {
				t.Errorf("%s with %d outputs: the expected gradient is %v long, and %v with plain clipping",
					name, outputs, got, euclidean(plain))
			}
		}
	}
}

// Trying several labels runs the backward pass several times. These passes must not leave any state
// behind.
func TestTriedLabelsLeaveNoTrace(t *testing.T) {
	eachFrozen(t, func(t *testing.T, whole, frozen *Network) {
		if frozen.Unclippable() != nil || frozen.spec.Loss != "softmax" {
			return
		}
		trainer, params := newTrainer(t, frozen, 1), whole.Initial(1)
		x, y := whole.someInputs(5), indices(5, 3)
		checkNear(t, calibratedSum(t, trainer, params, x, y, 1e6, nil),
			clippedSum(t, trainer, params, x, y, 1e6, nil), 1e-5)
	})
}

// A fifth of the labels are 3 and the others are -0.5, so the mean is 0.2 and the median is -0.5.
func TestCalibratedTrainingFindsTheMeanAndStaysThere(t *testing.T) {
	n := compile(t, Spec{[]int{1}, []LayerSpec{{Kind: "dense", Units: 1}}, "squared"})
	x, y := []float32{1, 1, 1, 1, 1}, []float32{3, -.5, -.5, -.5, -.5}
	drawn := func(add func(x, y []float32, units [][]int32)) error {
		add(x, y, nil)
		return nil
	}
	for name, c := range map[string]struct {
		Private
		want float64
	}{"plain": {Private{Sample: everyUnit}, -.48},
		"calibrated": {Private{Sample: everyUnit, Calibrated: true}, .2},
		"drawn":      {Private{Draw: drawn, Calibrated: true}, .2}} {
		trainer, params := newTrainer(t, n, 1), n.Initial(1)
		c.Steps, c.Clip, c.Divisor, c.Noise = 1000, .1, 5, func([]float32) {}
		var before []float32
		for range 3 {
			before = slices.Clone(params)
			_, err := trainer.Train(t.Context(), params, x, y, TrainConfig{Private: &c.Private, Rate: 1})
			if err != nil {
				t.Fatal(err)
			}
			if answer := float64(params[0] + params[1]); math.Abs(answer-c.want) > .01 {
				t.Errorf("%s: the answer is %v, want %v", name, answer, c.want)
			}
		}
		checkNear(t, params, before, 1e-3)
	}
}
