package predict_test

import (
	"fmt"
	"log"
	"os"

	"choir.example/model/predict"
)

// The file holds a model that predicts whether a visit ends in a purchase. It raises an alert at a
// probability of 0.8 or more.
func Example() {
	file, err := os.ReadFile("testdata/visits.safetensors")
	if err != nil {
		log.Fatal(err)
	}
	release, err := predict.Load(file)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(release.Name, release.Inputs)

	prediction, err := release.Predict(map[string]any{"pages": 14, "city": "Bonn"}, predict.Options{})
	if err != nil {
		log.Fatal(err)
	}
	probability, alert := prediction.Outputs[0], prediction.Outputs[1]
	fmt.Printf("%s %.2f, %s %v\n", probability.Name, probability.Numbers[0],
		alert.Name, alert.Flags[0])
	fmt.Println(prediction.Warnings[0])
	// Output:
	// visits [pages city]
	// probability 0.88, alert true
	// row 1: input city: "Bonn" is not one of the column's 2 categories; treated as missing
}
