package dataset_test

import (
	"fmt"
	"log"

	"choir.example/simulate/dataset"
)

func ExampleLoader() {
	var loader dataset.Loader
	settings := dataset.DataSettings{Name: "blobs", Examples: 1000, Features: 8, Classes: 3}
	d, err := loader.Load(settings, 1)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(d.Train.Len(), "training and", d.Test.Len(), "test examples of shape", d.Train.Input)
	// Output: 800 training and 200 test examples of shape [8]
}
