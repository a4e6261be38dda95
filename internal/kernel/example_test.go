package kernel_test

import (
	"fmt"

	"choir.example/internal/kernel"
)

// The forward pass of a dense layer: one example, three inputs, two outputs.
func ExampleNN() {
	x := kernel.Matrix{Data: []float32{1, 2, 3}, Stride: 3}
	weights := kernel.Matrix{Data: []float32{1, -1, 1, -1, 1, -1}, Stride: 2}
	out := kernel.Matrix{Data: make([]float32, 2), Stride: 2}
	finish := kernel.Epilogue{Bias: []float32{0.5, 0.5}, Activation: kernel.ReLU}
	kernel.NN(out, x, weights, 1, 2, 3, finish)
	fmt.Println(out.Data)
	// Output: [6.5 0]
}
