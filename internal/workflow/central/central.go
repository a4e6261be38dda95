// Package central trains a model on pooled data, without a federation. It gives the baseline that a
// federated model is compared with.
//
//	d, err := central.Load(central.Source{Name: "shoppers", Seed: 1})
//	r, err := central.Run(ctx, central.Config{Data: d, Architecture: a, Training: t, Seed: 1})
package central

import (
	"context"

	"choir.example/model"
)

// Config describes one training.
type Config struct {
	Data         *Dataset
	Architecture Architecture
	Training     Training // for a network
	Boosting     Boosting // for trees
	Seed         uint64

	// The callbacks run in the goroutine that trains. Each may be nil.
	OnStep func(Step)                // called before each step of a network
	OnTree func(grown, maxTrees int) // called as trees are grown
	OnNote func(string)              // called with a note on columns that the model does not read
}

// Result is a trained model with its metrics.
type Result struct {
	Model            *model.Model // only its network and parameters are set
	Steps            int          // for trees: their number
	Loss             float64      // mean over the last epoch
	Seconds          float64
	Validation, Test Metrics // Test is empty if there is no test set
	// AtChance reports that a network classifies no better than guessing by class frequency.
	AtChance bool
}

// Run trains a model, and evaluates it on the validation and test sets.
func Run(ctx context.Context, c Config) (*Result, error) {
	if c.Architecture.Name == model.TreesName {
		return trainTrees(ctx, c)
	}
	return trainNetwork(ctx, c)
}
