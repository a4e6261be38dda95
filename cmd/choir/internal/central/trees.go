package central

import (
	"context"
	"io"
	"math"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/family"
	"choir.example/model"
)

// roundsAtOnce is the number of trees between two looks at the validation part.
const roundsAtOnce = 10

// Boost grows trees in params: this number of them, or with 0 as long as a job would, and then
// keeps those with the least loss on the validation part. Result.Steps is their number.
func Boost(ctx context.Context, progress io.Writer, network *model.Network, params []float32,
	set *Set, trees int) (*Result, error) {
	trainer, err := model.NewTrainer(network, 1)
	if err != nil {
		return nil, err
	}
	usual, most := family.Part(network.Family()), trees
	if trees == 0 {
		most = int(usual.UsualRounds)
	}
	start, meter := time.Now(), cli.NewMeter(progress, "boosting")
	defer meter.Finish()
	done, least, growing := &Result{}, math.Inf(1), slices.Clone(params)
	for grown := 0; grown < most && grown-done.Steps <= int(usual.Patience); {
		meter.Count(int64(grown), int64(most), "trees")
		learnt, err := trainer.Train(ctx, growing, set.Train.X, set.Train.Y,
			model.TrainConfig{Epochs: min(roundsAtOnce, most-grown)})
		if err != nil {
			return nil, explained(err)
		}
		grown += learnt.Steps
		if trees == 0 {
			loss := lossOf(network, growing, set.Validation.X, set.Validation.Y)
			if loss >= least {
				continue
			}
			least = loss
		}
		copy(params, growing)
		done.Steps = grown
	}
	done.Seconds = time.Since(start).Seconds()
	done.Loss = lossOf(network, params, set.Train.X, set.Train.Y)
	return done, set.measureParts(model.NewPredictor(network, params), done)
}

func lossOf(network *model.Network, params, x, y []float32) float64 {
	out := make([]float32, len(y)*network.Outputs())
	model.NewPredictor(network, params).Predict(x, out)
	return network.LossOf(out, y)
}

// Trees compiles an architecture of trees for the rows of a set, whose inputs must be bins.
func (s *Set) Trees(a model.Architecture) (*model.Network, error) {
	spec, err := a.For(s.Schema).Spec(s.Train.Input, s.Train.Classes)
	if err != nil {
		return nil, err
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, err
	}
	s.loss = spec.Loss
	return network, network.CheckColumns(s.Schema)
}
