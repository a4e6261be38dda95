package model_test

import (
	"context"
	"fmt"
	"log"

	"choir.example/model"
)

// A perceptron with one hidden layer learns XOR.
func Example() {
	network, err := model.MLP(2, 16).Compile()
	if err != nil {
		log.Fatal(err)
	}
	trainer, err := model.NewTrainer(network, 4)
	if err != nil {
		log.Fatal(err)
	}
	x := []float32{0, 0, 0, 1, 1, 0, 1, 1} // four examples, one after the other
	y := []float32{0, 1, 1, 0}
	params := network.Initial(1)
	config := model.TrainConfig{Epochs: 500, Rate: 0.5}
	if _, err := trainer.Train(context.Background(), params, x, y, config); err != nil {
		log.Fatal(err)
	}

	logits := make([]float32, len(y))
	model.NewPredictor(network, params).Predict(x, logits)
	for i, logit := range logits {
		fmt.Printf("%v: %.0f\n", x[2*i:2*i+2], model.Probability(logit))
	}
	// Output:
	// [0 0]: 0
	// [0 1]: 1
	// [1 0]: 1
	// [1 1]: 0
}

func ExampleAUC() {
	// Three of the four positive-negative pairs are ranked correctly.
	auc, err := model.AUC([]float32{0.1, 0.4, 0.35, 0.8}, []float32{0, 0, 1, 1})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(auc)
	// Output: 0.75
}
