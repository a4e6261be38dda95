package model

import (
	"math"
	"slices"
	"testing"
)

// Five examples in batches of two make three steps per pass.
func TestTrainTakesExactSteps(t *testing.T) {
	spec, err := Head{}.Spec(Architecture{Name: "logistic"}, []int{1}, 2)
	if err != nil {
		t.Fatal(err)
	}
	network, err := spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	trainer, err := NewTrainer(network, 2)
	if err != nil {
		t.Fatal(err)
	}
	train := func(cfg TrainConfig) []float32 {
		params := make([]float32, network.Size())
		_, err := trainer.Train(t.Context(), params, []float32{1, 2, 3, 4, 5},
			[]float32{0, 1, 0, 1, 1}, cfg)
		if err != nil {
			t.Fatal(err)
		}
		return params
	}
	if !slices.Equal(train(TrainConfig{Steps: 6, Rate: .1}), train(TrainConfig{Epochs: 2, Rate: .1})) {
		t.Error("6 steps differ from 2 epochs")
	}
	// With a gradient of 1, a parameter moves by the sum of the rates: 1, 1, 1/2, 1/2, 1/4, …
	for steps, want := range map[int]float64{1: 1, 4: 3, 7: 3.625} {
		cfg := TrainConfig{Steps: steps, Epochs: 1, Rate: 1,
			Schedule: Schedule{Kind: "step", Every: 2, Factor: .5},
			Adjust:   func(_ int, _, grad []float32) { grad[0] = 1 }}
		moved := -float64(train(cfg)[0])
		travel, err := cfg.Travel(steps, 0)
		if err != nil || travel != want || math.Abs(moved-want) > 1e-6 {
			t.Errorf("%d steps: moved %v, Travel is %v, want %v; %v", steps, moved, travel, want, err)
		}
	}
}
