package metrics

// Scores turns a network's outputs for a label with two classes into scores for AUC, higher for the
// second class. With one output for each example this is the output itself, with two the second
// minus the first. With more classes the result is nil.
func Scores(outputs []float32, classes int) []float32 {
	switch classes {
	case 1:
		return outputs
	case 2:
		scores := make([]float32, len(outputs)/2)
		for i := range scores {
			scores[i] = outputs[2*i+1] - outputs[2*i]
		}
		return scores
	}
	return nil
}
