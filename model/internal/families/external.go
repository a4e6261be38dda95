package families

import (
	"cmp"
	"errors"
	"math"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/protocol"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// ExternalKind names a model that another program trains and runs.
const ExternalKind = "external"

// ErrExternal says that only a model's own trainer can run it.
var ErrExternal = errors.New("only its trainer can run an external model")

// external is the family of such models. Every round learns by gradients, which the trainer
// computes. The architecture says only how many parameters and outputs there are.
type external struct{}

var externalPart = capability.Part{Role: capability.Family, Key: "architecture", Name: "an external model",
	Offers:   capability.Learning | capability.Gradients | capability.Deltas | capability.Trainer | capability.LocalSteps,
	Protocol: protocol.ExternalModels.Version(), Instead: "use one of choir's own architectures"}

func compileExternal(s nn.Spec) (*Compiled, error) {
	last := len(s.Layers) - 1
	l := s.Layers[last]
	if err := cmp.Or(CheckSingleLayer(s), nn.CheckRange("units", l.Units, 1, nn.MaxWidth),
		nn.CheckRange("dim", l.Dim, 1, nn.MaxParameters)); err != nil {
		return nil, s.LayerError(last, err)
	}
	c := &Compiled{Family: external{}, runBy: ErrExternal}
	c.AddLast(s, []int{l.Units}, 0, flat.Tensor{Name: "all", Shape: []int{l.Dim}})
	c.Trained = c
	return c, nil
}

func (external) Init([]float32, uint64)               {} // the job's file has the first parameters
func (external) Tally(_, _ uint64) family.Tally       { return nil }
func (external) Predictor([]float32) family.Predictor { return RemotePredictor(nil) }

// RemotePredictor is the predictor of an external model: a function that asks its trainer, or nil.
type RemotePredictor func(x, out []float32) error

// Predict cannot return an error, so the outputs are NaN unless a trainer answers.
func (ask RemotePredictor) Predict(x, out []float32) {
	if ask == nil || ask(x, out) != nil {
		for i := range out {
			out[i] = float32(math.NaN())
		}
	}
}
