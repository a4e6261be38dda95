package metrics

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
