package model

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
)

// The exported metrics validate their arguments here, because package eval does not. Each metric
// returns an error if there are no examples (ErrEmpty), if an output is NaN or infinite (ErrNaN),
// or if a target is invalid.

// ErrOneClass is returned by metrics that need positive and negative examples.
var ErrOneClass = errors.New("all targets belong to the same class")

// checkOutputs returns an error if the outputs or targets are invalid, or if their lengths do not
// match.
func checkOutputs(outputs []float32, classes int, targets []float32) error {
	switch {
	case classes < 1:
		return fmt.Errorf("the number of classes is %d; expected at least 1", classes)
	case len(targets) == 0:
		return ErrEmpty
	case len(outputs)%classes != 0 || len(outputs)/classes != len(targets):
		return fmt.Errorf("got %d outputs; expected %d for each of the %d targets",
			len(outputs), classes, len(targets))
	}
	if i := flat.IndexNonFinite(outputs); i >= 0 {
		return fmt.Errorf("example %d: output %d is %v: %w", i/classes, i%classes, outputs[i], ErrNaN)
	}
	top := float32(max(classes, 2) - 1)
	for i, y := range targets {
		if !(y >= 0 && y <= top) || y != float32(int(y)) {
			return fmt.Errorf("example %d: target is %v; expected an integer from 0 to %v", i, y, top)
		}
	}
	return nil
}

// checkBinary returns an error if a binary classifier's scores or targets are invalid, if their
// lengths differ, or if only one class occurs.
func checkBinary(scores, targets []float32) error {
	if err := checkOutputs(scores, 1, targets); err != nil {
		return err
	}
	if !slices.Contains(targets, 0) || !slices.Contains(targets, 1) {
		return fmt.Errorf("%w: %v", ErrOneClass, targets[0])
	}
	return nil
}

func checkRegression(predictions, targets []float32) error {
	switch {
	case len(targets) == 0:
		return ErrEmpty
	case len(predictions) != len(targets):
		return fmt.Errorf("got %d predictions but %d targets", len(predictions), len(targets))
	}
	if i := max(flat.IndexNonFinite(predictions), flat.IndexNonFinite(targets)); i >= 0 {
		return fmt.Errorf("example %d: prediction %v, target %v: %w",
			i, predictions[i], targets[i], ErrNaN)
	}
	return nil
}

func checkRank(scores []float32, target int, seen []int32) error {
	if len(scores) == 0 {
		return ErrEmpty
	}
	if i := flat.IndexNonFinite(scores); i >= 0 {
		return fmt.Errorf("score of item %d is %v: %w", i, scores[i], ErrNaN)
	}
	if target < 0 || target >= len(scores) {
		return fmt.Errorf("target is %d; expected 0 to %d", target, len(scores)-1)
	}
	for _, item := range seen {
		switch {
		case item < 0 || int(item) >= len(scores):
			return fmt.Errorf("a seen item is %d; expected 0 to %d", item, len(scores)-1)
		case int(item) == target:
			return fmt.Errorf("target %d is among the seen items, which are excluded from the ranking",
				target)
		}
	}
	return nil
}

func checkRanks(ranks []int, k int) error {
	if len(ranks) == 0 {
		return ErrEmpty
	}
	if k < 1 {
		return fmt.Errorf("k is %d; expected at least 1", k)
	}
	for i, rank := range ranks {
		if rank < 1 {
			return fmt.Errorf("example %d: rank is %d; expected at least 1", i, rank)
		}
	}
	return nil
}
