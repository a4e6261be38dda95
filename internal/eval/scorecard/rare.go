package scorecard

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

const (
	// CrossEntropy is the key of the metric that compares models if a label has rare classes. Accuracy
	// cannot, because a useful model may still predict the most common class for nearly every row.
	CrossEntropy = "loss"
	// AveragePrecision is the key of the metric that is shown beside the AUC of a rare boolean label.
	// An AUC hardly reacts to the few highest scores, on which a shop acts.
	AveragePrecision = "average_precision"
)

// IsRare reports whether a boolean label with the given share of positives is rare. That share is
// also the baseline's average precision.
func IsRare(share float64) bool { return share > 0 && share < .1 }

// HasRareClasses reports whether the label is a category in which one class has most of the rows,
// and at least four times as many as another. `counts` holds the rows of each class.
func HasRareClasses(kind schemas.Kind, counts []float64) bool {
	if kind != schemas.Category || len(counts) == 0 {
		return false
	}
	most, rows := slices.Max(counts), 0.0
	for _, n := range counts {
		rows += n
	}
	return 2*most > rows && most >= 4*slices.Min(counts)
}

// Comparing returns the scorer whose primary metric compares models that trained on the given labels.
func (s Scorer) Comparing(all *Known) Scorer {
	if HasRareClasses(s.kind(), all.Counts()) {
		s.Task = rareClassTask{s.Task}
	}
	return s
}

// rareClassTask is a classification task whose primary metric is the cross entropy.
type rareClassTask struct{ task.Task }

// Figures exchanges the first metric, accuracy, with the last, the cross entropy.
func (t rareClassTask) Figures() []task.Figure {
	all := slices.Clone(t.Task.Figures())
	all[0], all[len(all)-1] = all[len(all)-1], all[0]
	return all
}
