package losses

// NumClasses returns the number of classes if a loss is the cross entropy of one label, or else 0.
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

// LearnsMean reports whether an example has one target, whose mean the first output learns.
func LearnsMean(l Loss) bool {
	switch l.(type) {
	case squared, intervalLoss:
		return l.Targets() == 1
	}
	return false
}
