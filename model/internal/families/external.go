package families

import (
	"cmp"
	"errors"
	"math"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// ExternalKind is the layer kind of a model that another program (the trainer) trains and runs.
const ExternalKind = "external"

// ErrExternal is returned when choir is asked to run a model that only its trainer can run.
var ErrExternal = errors.New("an external model can only be run by its trainer")

// external is the family of external models. Every round uses gradient-based training, which the
// trainer performs. The architecture specifies only the numbers of parameters and outputs.
type external struct{}

var externalPart = capability.Part{Role: capability.Family, Key: "architecture", Name: "an external model",
	Offers:  capability.Learning | capability.Gradients | capability.Deltas | capability.Trainer | capability.LocalSteps,
	Instead: "use one of choir's built-in architectures"}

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

// Init does nothing, because the initial parameters come from the job's model file.
func (external) Init([]float32, uint64)               {}
func (external) Tally(_, _ uint64) family.Tally       { return nil }
func (external) Predictor([]float32) family.Predictor { return RemotePredictor(nil) }

// RemotePredictor is the predictor of an external model: a function that requests predictions from
// the trainer. It may be nil.
type RemotePredictor func(x, out []float32) error

// Predict calls the trainer. Because Predict cannot return an error, it fills out with NaN if there
// is no trainer or the call fails.
func (ask RemotePredictor) Predict(x, out []float32) {
	if ask == nil || ask(x, out) != nil {
		for i := range out {
			out[i] = float32(math.NaN())
		}
	}
}
