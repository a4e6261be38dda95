package eval

import "math"

// Chance is how well a classifier does that only knows how frequent each class is.
type Chance struct {
	Accuracy float64 // if it always answers the most frequent class
	Loss     float64 // mean cross entropy, in nat, if it answers the frequencies
}

// ChanceOf returns the chance level for labels y; classes is 1 for a yes-or-no label.
func ChanceOf(y []float32, classes int) (c Chance) {
	counts := make([]int, max(classes, 2))
	for _, label := range y {
		counts[int(label)]++
	}
	for _, n := range counts {
		if n > 0 {
			share := float64(n) / float64(len(y))
			c.Accuracy, c.Loss = max(c.Accuracy, share), c.Loss-share*math.Log(share)
		}
	}
	return c
}

// Beaten reports whether a model is clearly better than chance by its accuracy, its loss or its
// area under the ROC curve, which may be nil. If all labels are of one class, nothing can be
// better, and it returns true.
func (c Chance) Beaten(accuracy, loss float64, auc *float64) bool {
	const right, less, ranked = .2, .98, .55 // of what chance gets wrong, of its loss, and of one half
	return c.Accuracy == 1 || accuracy-c.Accuracy > right*(1-c.Accuracy) || loss < less*c.Loss ||
		auc != nil && *auc > ranked
}
