// Command rule is an example program that runs an experiment with a custom aggregation rule.
package main

import (
	"context"
	"fmt"
	"log"

	"choir.example/fedavg"
	"choir.example/simulate"
)

// middle is an aggregation rule. For each coordinate, it takes the midpoint between the smallest
// and the largest value among the updates.
type middle struct{}

// Check implements fedavg.Rule. It accepts any number of updates.
func (middle) Check(updates int) error { return nil }

// Needs implements fedavg.Rule. This rule needs nothing but the nodes' update vectors.
func (middle) Needs() fedavg.RuleNeeds { return fedavg.RuleNeeds{} }

// Combine implements fedavg.Rule.
func (middle) Combine(c *fedavg.Combination) error {
	for k := range c.Out {
		lo, hi := c.Vectors[0][k], c.Vectors[0][k]
		for _, v := range c.Vectors {
			lo, hi = min(lo, v[k]), max(hi, v[k])
		}
		c.Out[k] = (float64(lo) + float64(hi)) / 2
	}
	return nil
}

func main() {
	quick, _ := simulate.BuiltinNamed("quick")
	quick.Own.Rule = middle{}
	r, err := simulate.Run(context.Background(), quick.Experiment, simulate.RunConfig{Seed: 1})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("accuracy %.3f\n", r.Final.Accuracy)
}
