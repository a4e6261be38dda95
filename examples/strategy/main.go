// Command strategy runs an experiment with a custom strategy.
package main

import (
	"context"
	"fmt"
	"log"
	"math"

	"choir.example/fedavg"
	"choir.example/simulate"
)

// careful is a variant of federated averaging. It limits the L2 norm of each round's change to the
// model to `Radius`.
type careful struct {
	fedavg.FedAvg
	Radius float64 // maximum L2 norm of a step, in parameter units
}

// Server implements fedavg.Strategy. The other methods come from fedavg.FedAvg.
func (c careful) Server(r *fedavg.Round) error {
	sum := 0.0
	for _, d := range r.Delta() {
		sum += float64(d * d)
	}
	r.Move(min(1, c.Radius/math.Sqrt(sum)), r.Delta())
	return nil
}

func main() {
	quick, _ := simulate.BuiltinNamed("quick")
	quick.Own.Strategy = careful{Radius: 0.2}
	r, err := simulate.Run(context.Background(), quick.Experiment, simulate.RunConfig{Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("accuracy %.3f\n", r.Final.Accuracy)
}
