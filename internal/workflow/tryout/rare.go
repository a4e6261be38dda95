package tryout

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/model/task"
	"choir.example/simulate/dataset"
)

// crossEntropy is the key of the metric that compares models if a label has rare classes. Accuracy
// cannot, because a useful model may still predict the most common class for nearly every row.
const crossEntropy = "loss"

// rareClassTask is a classification task whose primary metric is the cross entropy.
type rareClassTask struct{ task.Task }

// Figures exchanges the first metric, accuracy, with the last, the cross entropy.
func (t rareClassTask) Figures() []task.Figure {
	all := slices.Clone(t.Task.Figures())
	all[0], all[len(all)-1] = all[len(all)-1], all[0]
	return all
}

// comparisonTask returns the task whose primary metric compares models on a data set. A category
// label has rare classes if one class has most of the training rows, and at least rareRatio times
// as many as another.
func comparisonTask(t task.Task, d *dataset.Dataset) task.Task {
	const rareRatio = 4
	if d.LabelKind() != schemas.Category {
		return t
	}
	counts, label := make([]int, len(d.Schema.LabelColumn().Categories)), d.Schema.LabelPlace()
	for _, row := range d.TrainRows {
		counts[int(row[label])]++
	}
	if most := slices.Max(counts); 2*most > len(d.TrainRows) && most >= rareRatio*slices.Min(counts) {
		return rareClassTask{t}
	}
	return t
}

// RareClassNote explains why accuracy does not compare the models, or returns "" if it does.
func (r *Result) RareClassNote() string {
	if r.Metric != crossEntropy {
		return ""
	}
	accuracy := func(f Metrics) float64 { return float64(f.values[len(f.values)-1]) / 1e6 }
	own, baseline := format.MetricPair(accuracy(r.BestModel.Federated), accuracy(r.Baseline))
	return fmt.Sprintf("Models are compared by cross entropy, because accuracy hides the label's "+
		"rare classes. Accuracy is %s for the federated model and %s for the baseline.", own, baseline)
}
