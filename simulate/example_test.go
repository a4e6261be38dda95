package simulate_test

import (
	"context"
	"fmt"
	"log"

	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/simulate"
	"choir.example/simulate/partition"
)

// FedProx on a non-IID partition of synthetic data. The same seed gives the same model.
func ExampleRun() {
	x := simulate.Experiment{
		Data:         simulate.DataSettings{Name: "blobs", Examples: 1000, Classes: 3},
		Partition:    partition.Settings{Kind: "dirichlet", Nodes: 10, Alpha: 0.5},
		Architecture: model.Architecture{Name: "logistic"},
		Strategy:     fedavg.StrategySettings{Name: "fedprox", Mu: 0.01},
		Rounds:       10,
	}
	first, err := simulate.Run(context.Background(), x, simulate.RunConfig{Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	second, err := simulate.Run(context.Background(), x, simulate.RunConfig{Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("better than guessing:", !first.Chance)
	fmt.Println("same model:", first.ModelDigest == second.ModelDigest)
	// Output:
	// better than guessing: true
	// same model: true
}
