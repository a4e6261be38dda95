package losses

// NumClasses returns the number of classes if l is a cross entropy over a single label, and 0
// otherwise.
func NumClasses(l Loss) int {
	switch l := l.(type) {
	case logistic:
		if l.outputs == 1 {
			return 2
		}
	case Softmax:
		if l.positions == 1 {
			return int(l.classes)
		}
	}
	return 0
}

// LearnsMean reports whether l is a regression loss with one target per example, so that the first
// output learns the target's mean.
func LearnsMean(l Loss) bool {
	switch l.(type) {
	case squared, intervalLoss:
		return l.Targets() == 1
	}
	return false
}
