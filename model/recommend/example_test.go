package recommend_test

import (
	"fmt"

	"choir.example/model/data"
	"choir.example/model/recommend"
)

// A history becomes examples: the two items before a purchase predict it. 0 means no item.
func ExampleWindows() {
	histories := &data.Histories{MaxUser: 1, MaxItem: 9, User: []int32{1},
		Train: [][]int32{{3, 7, 2, 5}}, Validation: []int32{8}, Test: []int32{9}}
	train := recommend.Windows(histories, 2, false).Train
	for i, next := range train.Y {
		fmt.Println(train.X[2*i:2*i+2], "→", next)
	}
	// Output:
	// [0 3] → 7
	// [3 7] → 2
	// [7 2] → 5
}
