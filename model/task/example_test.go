package task_test

import (
	"fmt"

	"choir.example/model/data"
	"choir.example/model/task"
)

// Two nodes evaluate a model on their own rows. The sum of their evaluations gives the metrics of
// all rows.
func Example() {
	yesOrNo := task.ByKind(data.Boolean)
	sum := yesOrNo.Measure([]float32{-2, 1}, []float32{0, 1}) // logits, labels
	sum.Add(yesOrNo.Measure([]float32{0.5, 3}, []float32{0, 1}))

	for _, metric := range task.Known(yesOrNo, &sum) {
		fmt.Printf("%s %.2f\n", metric.Key, metric.Value)
	}
	// Output:
	// auc 1.00
	// average_precision 1.00
	// accuracy 0.75
	// loss 0.37
}
