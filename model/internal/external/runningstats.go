package external

import (
	"strings"

	"choir.example/model/internal/flat"
)

// Running returns, in order, the parameter ranges that hold running statistics of normalisation
// layers. It recognises them by the tensor names that PyTorch and TensorFlow use.
func (e *External) Running() (parts []flat.Range) {
	to := 0
	for _, t := range e.trained {
		from := to
		to += flat.NumElements(t.Shape)
		switch last := len(parts) - 1; {
		case from == to || !isRunningStat(t.Name):
		case last >= 0 && parts[last].To == from:
			parts[last].To = to
		default:
			parts = append(parts, flat.Range{From: from, To: to})
		}
	}
	return parts
}

func isRunningStat(name string) bool {
	switch strings.TrimSuffix(name[strings.LastIndexAny(name, "./")+1:], ":0") {
	case "running_mean", "running_var", "moving_mean", "moving_variance":
		return true
	}
	return false
}
