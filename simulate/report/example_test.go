package report_test

import (
	"context"
	"fmt"
	"log"

	"choir.example/model"
	"choir.example/simulate"
	"choir.example/simulate/report"
)

// Runs that differ only in their seed form one setup, and share a curve.
func Example() {
	x := simulate.Experiment{Name: "blobs", Data: simulate.DataSettings{Name: "blobs", Examples: 500},
		Architecture: model.Architecture{Name: "logistic"}, Rounds: 3}
	var runs []report.Run
	for seed := range uint64(2) {
		result, err := simulate.Run(context.Background(), x, simulate.RunConfig{Seed: seed})
		if err != nil {
			log.Fatal(err)
		}
		runs = append(runs, report.Run{Experiment: x, Result: result})
	}

	r := report.New(runs)
	fmt.Println(len(r.Setups), "setup with", len(r.Setups[0].Runs), "runs")
	for _, figure := range r.Figures() {
		fmt.Println(figure.File + ".svg")
	}
	// Output:
	// 1 setup with 2 runs
	// blobs-accuracy.svg
	// blobs-loss.svg
}
