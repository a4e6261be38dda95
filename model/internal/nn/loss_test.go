package nn

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"choir.example/model/internal/losses"
)

// Losses are compared with values calculated by hand for two examples. The gradient check alone
// would accept a loss that is wrong but consistent with its gradient.
func TestLossesByHand(t *testing.T) {
	e := math.E
	for _, c := range []struct {
		loss  string
		shape []int
		out   []float32
		y     []float32
		want  float64
	}{
		{"squared", []int{2}, []float32{1, 2, 3, 4}, []float32{0, 4, 3, 1}, (1 + 4 + 0 + 9) / 2. / 2},
		{"logistic", []int{1}, []float32{1, 2}, []float32{1, .25},
			(math.Log(1+1/e) + math.Log(1+e*e) - .5) / 2},
		{"softmax", []int{3}, []float32{0, 1, 0, 1, 1, 1}, []float32{1, 0},
			(math.Log(2+e) - 1 + math.Log(3)) / 2},
		{"softmax", []int{2, 2}, []float32{0, 1, 0, 0, 1, 0, 0, 0}, []float32{1, 0, 1, 1},
			(math.Log(1+1/e) + math.Log(2) + math.Log(1+e) + math.Log(2)) / 4},
		// Both examples score 0.5: on the correct side for the positive, and on the wrong side for
		// the negative.
		{"hinge", []int{1}, []float32{.5, .5}, []float32{1, 0}, (.5 + 1.5) / 2},
		{"hinge", []int{1}, []float32{2, -2}, []float32{1, 0}, 0},
		{"squared-hinge", []int{1}, []float32{.5, .5}, []float32{1, 0}, (.25 + 2.25) / 2},
		// One-vs-rest: for class 2, the last score should be above 1 and the others below -1.
		{"hinge", []int{3}, []float32{-2, 0, .5, 2, -1, -1}, []float32{2, 0}, (0 + 1 + .5) / 2},
		{"squared-hinge", []int{3}, []float32{-2, 0, .5, 2, -1, -1}, []float32{2, 1},
			(0 + 1 + .25 + 9 + 4 + 0) / 2},
		{"bpr", []int{3}, []float32{1, 0, 2, 0, 0, 0}, nil,
			(math.Log(1+1/e) + math.Log(1+e) + 2*math.Log(2)) / 4},
		{"sampled-softmax", []int{3}, []float32{1, 0, 0, 0, 0, 0}, nil,
			(math.Log(2+e) - 1 + math.Log(3)) / 2},
	} {
		l, err := losses.New(c.loss, c.shape)
		if err != nil {
			t.Fatal(err)
		}
		got := l.Gradient(2, c.out, c.y, make([]float32, len(c.out)))
		if math.Abs(got-c.want) > 1e-6 {
			t.Errorf("%s of %v and %v: %v, want %v", c.loss, c.out, c.y, got, c.want)
		}
	}
}

// Three of four examples have class 0, one has class 1, and none has class 2. Logit adjustment
// therefore adds ln ¾ and ln ¼ to the first two logits, and ignores the third.
func TestAdjustedLossByHand(t *testing.T) {
	l, err := losses.New("softmax", []int{3})
	if err != nil {
		t.Fatal(err)
	}
	dout := make([]float32, 6)
	got := l.(losses.Softmax).Adjust([]int{3, 1, 0}).Gradient(2, []float32{0, 0, 9, 0, 1, -9},
		[]float32{1, 0}, dout)
	second := math.E / (3 + math.E) // probability of class 1 in the second row
	if want := (math.Log(4) - math.Log(1-second)) / 2; math.Abs(got-want) > 1e-6 {
		t.Errorf("loss %v, want %v", got, want)
	}
	want := []float64{.75 / 2, -.75 / 2, 0, -second / 2, second / 2, 0}
	for i, g := range dout {
		if math.Abs(float64(g)-want[i]) > 1e-6 || want[i] == 0 && g != 0 {
			t.Errorf("gradient %v, want %v", dout, want)
		}
	}
}

// Logit adjustment affects only the training run that requests it, not the next run or the reported
// loss. Losses other than softmax reject it.
func TestTrainingWithLogitAdjustment(t *testing.T) {
	n := compile(t, Spec{[]int{2}, []LayerSpec{{Kind: "dense", Units: 3}}, "softmax"})
	trainer, x, y := newTrainer(t, n, 2), reals(2*4), []float32{0, 1, 0, 0}
	before, cfg := n.Initial(1), TrainConfig{Epochs: 2, Rate: .1}
	plain := train(t, trainer, before, x, y, cfg)
	loss, err := trainer.Loss(before, x, y)
	if err != nil {
		t.Fatal(err)
	}
	cfg.LogitAdjustment = true
	adjusted := train(t, trainer, before, x, y, cfg)
	if slices.Equal(plain, adjusted) {
		t.Error("the training is the same")
	}
	for _, class2 := range []int{2, 5, 8} { // class 2's two weights and its bias
		if adjusted[class2] != before[class2] {
			t.Errorf("the scores of a class without examples changed: %v, %v", before, adjusted)
		}
	}
	if again, err := trainer.Loss(before, x, y); err != nil || again != loss {
		t.Errorf("loss %v, %v afterwards, %v before", again, err, loss)
	}
	cfg.LogitAdjustment = false
	if !slices.Equal(train(t, trainer, before, x, y, cfg), plain) {
		t.Error("the next training is adjusted, too")
	}
	cfg.LogitAdjustment = true
	other := compile(t, MLP(2, 3))
	_, err = newTrainer(t, other, 2).Train(t.Context(), other.Initial(1), x, y, cfg)
	if want := "train: logit adjustment requires the softmax loss, but the loss is " +
		"logistic"; err == nil ||
		err.Error() != want {
		t.Errorf("error %v, want %s", err, want)
	}
}

// A target that is invalid for the loss causes an error, which names its position, before any
// training step is taken.
func TestTargetsOutOfRange(t *testing.T) {
	for _, c := range []struct {
		loss  string
		units int
		bad   []float32
		want  string
	}{
		{"softmax", 3, []float32{3, -1, .5, nan32, inf32}, "expected a class from 0 to 2"},
		{"hinge", 1, []float32{2, -1, .5, nan32}, "expected a class from 0 to 1"},
		{"squared-hinge", 3, []float32{3, -1, nan32}, "expected a class from 0 to 2"},
		{"logistic", 1, []float32{1.5, -.5, nan32, -inf32}, "expected a value from 0 to 1"},
		{"squared", 1, []float32{nan32, inf32}, "expected a finite number"},
	} {
		n := compile(t, Spec{[]int{2}, []LayerSpec{{Kind: "dense", Units: c.units}}, c.loss})
		for _, bad := range c.bad {
			params := n.Initial(1)
			_, err := newTrainer(t, n, 2).Train(t.Context(), params, reals(2*3), []float32{0, 1, bad},
				TrainConfig{Epochs: 1, Rate: 1})
			want := fmt.Sprintf("train: example 2: the target is %v; %s: target out of range", bad, c.want)
			if !errors.Is(err, ErrTarget) || err.Error() != want || !slices.Equal(params, n.Initial(1)) {
				t.Errorf("%s: error %v, want %q", c.loss, err, want)
			}
		}
	}
}
