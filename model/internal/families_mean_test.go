package internal_test

import (
	"math"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/families"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// Adding a model family requires only this file and the registration below.
func init() {
	families.AddForTest("mean", capability.Part{Role: capability.Family, Key: "architecture",
		Name: "the mean", Offers: capability.Native | capability.Learning, Rounds: 1}, compileMean)
}

// mean predicts the mean of a boolean label for every row. Its only parameter is a logit.
type mean struct{}

func compileMean(s nn.Spec) (*families.Compiled, error) {
	c := &families.Compiled{Family: mean{}}
	c.AddLast(s, []int{1}, 0, flat.Tensor{Name: "logit", Shape: []int{1}})
	return c, s.LayerError(len(s.Layers)-1, families.CheckSingleLayer(s))
}

func (mean) Init(params []float32, _ uint64)             { clear(params) }
func (mean) Tally(_, _ uint64) family.Tally              { return mean{} }
func (mean) Predictor(params []float32) family.Predictor { return constant(params[0]) }
func (mean) Len() int                                    { return 2 }

// Contribute counts the negative and the positive labels.
func (mean) Contribute(_, _, y []float32, _ *family.Cache) ([]int32, error) {
	counts := make([]int32, 2)
	for _, label := range y {
		counts[int(label)]++
	}
	return counts, nil
}

func (m mean) ContributeFrom(_ []float32, from family.Source, _ *family.Cache) ([]int32, error) {
	x, y := make([]float32, from.Len()), make([]float32, from.Len())
	from.Begin(nil)
	if err := from.Read(x, y); err != nil {
		return nil, err
	}
	return m.Contribute(nil, x, y, nil)
}

func (mean) Advance(params []float32, sum []int64) {
	params[0] = float32(math.Log(float64(max(sum[1], 1)) / float64(max(sum[0], 1))))
}

type constant float32

func (c constant) Predict(_, out []float32) {
	for i := range out {
		out[i] = float32(c)
	}
}
