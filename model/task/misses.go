package task

import "choir.example/model"

// AddMisses adds n rows whose item the model cannot predict to an evaluation of at least one row.
// Such rows have no finite loss, so the mean loss stays that of the other rows.
func (nextItemTask) AddMisses(e *model.Evaluation, n int64) {
	e.Loss += e.Loss / e.Examples * n
	e.Examples += n
}

// AddMisses is like that of nextItemTask. The accuracy is exact. The other metrics assume that the
// rows are distributed over classes and confidences like the evaluated ones.
func (multiclassTask) AddMisses(e *model.Evaluation, n int64) {
	s := sumsOfCategory(e.Sums)
	for class, more := range apportion(2*n, s.f1Denominators) {
		s.f1Denominators[class] += more
	}
	for bin, more := range apportion(n, s.examples) {
		s.confidence[bin] += s.confidence[bin] / max(s.examples[bin], 1) * more
		s.examples[bin] += more
	}
	nextItemTask{}.AddMisses(e, n)
}

// apportion divides n into integers in proportion to the weights.
func apportion(n int64, weights []int64) []int64 {
	parts, left := make([]int64, len(weights)), all(weights)
	for i, w := range weights {
		parts[i] = n * w / max(left, 1)
		n, left = n-parts[i], left-w
	}
	return parts
}
