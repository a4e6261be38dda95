// Command attack runs an experiment in which Byzantine nodes use a custom attack.
package main

import (
	"context"
	"fmt"
	"log"

	"choir.example/fedavg"
	"choir.example/simulate"
	"choir.example/simulate/attack"
)

// standstill is an attack whose updates cancel out those of the honest nodes.
type standstill struct{ attack.Honest }

// Forge makes the Byzantine nodes send updates that cancel the sum of the honest updates. It
// implements attack.Attack.
func (standstill) Forge(r *attack.Round) {
	for i := range r.Sent {
		r.Sent[i] = make([]float64, len(r.Own[i]))
		for _, honest := range r.Honest {
			for k, q := range honest {
				r.Sent[i][k] -= float64(q) / float64(len(r.Sent))
			}
		}
	}
}

func main() {
	quick, _ := simulate.BuiltinNamed("quick")
	quick.Partition.Kind = "iid" // robust rules assume that honest updates are similar
	quick.Cohort.Nodes = 0       // invite all nodes, so every round has all 4 Byzantine nodes
	quick.Fleet.Liars = attack.Settings{Nodes: 4}
	quick.Own.Attack = standstill{}
	quick.Robust = fedavg.RobustSettings{Rule: "trimmed-mean", F: 4}
	r, err := simulate.Run(context.Background(), quick.Experiment, simulate.RunConfig{Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("accuracy %.3f\n", r.Final.Accuracy)
}
