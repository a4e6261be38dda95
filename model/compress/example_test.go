package compress_test

import (
	"fmt"
	"log"

	"choir.example/model"
	"choir.example/model/compress"
)

// Quantisation to int8 shrinks a model's file to about a quarter.
func ExampleInt8() {
	network, err := model.MLP(784, 200).Compile()
	if err != nil {
		log.Fatal(err)
	}
	full := &model.Model{Network: network, Params: network.Initial(1), Variant: "float32"}
	small, err := compress.Int8(full)
	if err != nil {
		log.Fatal(err)
	}

	fullFile, err := model.EncodeNetwork(network, full.Params)
	if err != nil {
		log.Fatal(err)
	}
	smallFile, err := model.EncodeInt8Network(network, small.Quantised)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s: %d %% of the bytes\n", small.Variant, 100*len(smallFile)/len(fullFile))
	// Output: int8: 25 % of the bytes
}
