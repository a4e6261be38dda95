package fedavg_test

import (
	"context"
	"fmt"
	"log"

	"choir.example/fedavg"
	"choir.example/model"
)

// Two nodes with non-IID data train a logistic regression by federated averaging. Each node sees
// only one class.
func Example() {
	settings := fedavg.Settings{Architecture: model.Architecture{Name: "logistic"}}
	algorithm, err := settings.Algorithm([]int{1}, 1)
	if err != nil {
		log.Fatal(err)
	}
	client, err := fedavg.NewClient(algorithm)
	if err != nil {
		log.Fatal(err)
	}
	nodes := []fedavg.Work{
		{X: []float32{-2, -1}, Y: []float32{0, 0}},
		{X: []float32{1, 2}, Y: []float32{1, 1}},
	}

	global, state := algorithm.Network.Initial(1), algorithm.FirstState()
	for round := uint64(1); round <= 50; round++ {
		sum := fedavg.NewSum(algorithm.Shape())
		for _, work := range nodes {
			work.Global, work.Round = global, round
			update, err := client.Update(context.Background(), work)
			if err != nil {
				log.Fatal(err)
			}
			if err := sum.Add(update); err != nil {
				log.Fatal(err)
			}
		}
		counted := fedavg.Counted{Sum: sum, Fleet: len(nodes), Round: round}
		global, err = algorithm.Combine(global, state, counted)
		if err != nil {
			log.Fatal(err)
		}
	}

	predictor := model.NewPredictor(algorithm.Network, global)
	result := model.Evaluate(predictor, []float32{-3, 3}, []float32{0, 1})
	fmt.Println("accuracy:", result.Accuracy())
	// Output: accuracy: 1
}

// A sum is exact, so subtracting an update undoes adding it.
func ExampleSum() {
	a := &fedavg.Update{Vectors: [][]int32{{1, -2}}, Weight: 10}
	b := &fedavg.Update{Vectors: [][]int32{{3, 5}}, Weight: 30}

	sum := fedavg.NewSum(fedavg.Shape{Vectors: []int{2}})
	for _, update := range []*fedavg.Update{a, b} {
		if err := sum.Add(update); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(sum.Vectors[0], sum.Weight)

	if err := sum.Sub(b); err != nil {
		log.Fatal(err)
	}
	fmt.Println(sum.Vectors[0], sum.Weight)
	// Output:
	// [100 130] 40
	// [10 -20] 10
}
