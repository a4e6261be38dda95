package codec_test

import (
	"fmt"
	"log"

	"choir.example/internal/encoding/codec"
)

// An 8-bit grid quantises a delta. The last coordinate is out of range, and saturates.
func ExampleGrid() {
	grid := codec.Grid{Range: 1, Bits: 8}
	delta := []float32{0.6, -0.25, 0.001, 3}
	q := make([]int32, len(delta))
	saturated, err := grid.Quantise(delta, q)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("limit:", grid.Limit())
	fmt.Println("integers:", q)
	fmt.Println("saturated:", saturated)
	fmt.Println("bytes a coordinate:", codec.Width(q))
	// Output:
	// limit: 127
	// integers: [76 -32 0 127]
	// saturated: 1
	// bytes a coordinate: 1
}
