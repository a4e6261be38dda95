// Package central trains a model on pooled data in one process, without a federation. It implements
// choir train, which provides the baseline that a federated model is compared with. Load prepares
// the data, and Run trains and evaluates the model:
//
//	d, err := central.Load(central.Source{Name: "shoppers", Seed: 1})
//	r, err := central.Run(ctx, central.Config{Data: d, Architecture: a, Training: t, Seed: 1})
package central

import (
	"context"

	"choir.example/model"
)

// Config describes one training run.
type Config struct {
	Data         *Dataset
	Architecture Architecture
	Training     Training // used for networks
	Boosting     Boosting // used for trees
	Seed         uint64

	// The callbacks run in the training goroutine. Any of them may be nil.
	OnStep func(Step)                // called before each training step of a network
	OnTree func(grown, maxTrees int) // called as trees are grown
	OnNote func(string)              // called with a note about unused columns
}

// Result is a trained model with its metrics.
type Result struct {
	Model            *model.Model // the trained model; only its Network and Params fields are set
	Steps            int          // training steps, or the number of trees
	Loss             float64      // mean training loss over the last epoch
	Seconds          float64
	Validation, Test Metrics // Test is empty if there is no test set
	// AtChance is true if a network classifies no better than guessing by class frequency.
	AtChance bool
}

// Run trains a model, and evaluates it on the validation and test sets.
func Run(ctx context.Context, c Config) (*Result, error) {
	if c.Architecture.Name == model.TreesName {
		return trainTrees(ctx, c)
	}
	return trainNetwork(ctx, c)
}
