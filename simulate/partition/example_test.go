package partition_test

import (
	"fmt"
	"log"

	"choir.example/simulate/partition"
)

// One shard for each node is the extreme non-IID case: every node sees a single label.
func ExampleDivide() {
	examples := partition.Examples{Labels: []int32{0, 1, 2, 0, 1, 2, 0, 1, 2}, Classes: 3}
	parts, err := partition.Divide(partition.Shards{Each: 1}, examples, 3, 1)
	if err != nil {
		log.Fatal(err)
	}
	for node, part := range parts {
		var labels []int32
		for _, i := range part {
			labels = append(labels, examples.Labels[i])
		}
		fmt.Println("node", node, "has labels", labels)
	}
	// Output:
	// node 0 has labels [2 2 2]
	// node 1 has labels [0 0 0]
	// node 2 has labels [1 1 1]
}
