package demo_test

import (
	"fmt"

	"choir.example/cmd/choir/internal/demo"
)

// DemoConfig.Name and `choir demo` accept these names.
func ExampleDescriptions() {
	for _, d := range demo.Descriptions() {
		fmt.Printf("%s: %d nodes\n", d.Name, d.Nodes)
	}
	// Output:
	// purchase: 9 nodes
	// recommend: 9 nodes
	// questions: 20 nodes
	// risk: 50 nodes
	// delivery: 33 nodes
}
