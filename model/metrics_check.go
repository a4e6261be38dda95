package model

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
)

// The public metrics validate their arguments here, because package eval does not. Each returns an
// error without examples (ErrEmpty), for outputs that are NaN or infinite (ErrNaN), and for invalid
// targets.

// ErrOneClass is returned by metrics that need positive and negative examples.
var ErrOneClass = errors.New("all targets are of one class")

// checkOutputs returns an error if outputs and targets are invalid or do not fit together.
func checkOutputs(outputs []float32, classes int, targets []float32) error {
	switch {
	case classes < 1:
		return fmt.Errorf("%d classes, want at least 1", classes)
	case len(targets) == 0:
		return ErrEmpty
	case len(outputs)%classes != 0 || len(outputs)/classes != len(targets):
		return fmt.Errorf("%d outputs of %d classes for %d targets",
			len(outputs), classes, len(targets))
	}
	if i := flat.IndexNonFinite(outputs); i >= 0 {
		return fmt.Errorf("example %d: output %d is %v: %w", i/classes, i%classes, outputs[i], ErrNaN)
	}
	top := float32(max(classes, 2) - 1)
	for i, y := range targets {
		if !(y >= 0 && y <= top) || y != float32(int(y)) {
			return fmt.Errorf("example %d: target %v, want a whole number from 0 to %v", i, y, top)
		}
	}
	return nil
}

// checkBinary is checkOutputs for scores whose order matters. Both classes must occur.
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
		return fmt.Errorf("%d predictions for %d targets", len(predictions), len(targets))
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
		return fmt.Errorf("target %d, want 0 to %d", target, len(scores)-1)
	}
	for _, item := range seen {
		switch {
		case item < 0 || int(item) >= len(scores):
			return fmt.Errorf("seen item %d, want 0 to %d", item, len(scores)-1)
		case int(item) == target:
			return fmt.Errorf("the target %d was seen, so it is not in the ranking", target)
		}
	}
	return nil
}

func checkRanks(ranks []int, k int) error {
	if len(ranks) == 0 {
		return ErrEmpty
	}
	if k < 1 {
		return fmt.Errorf("k is %d, want at least 1", k)
	}
	for i, rank := range ranks {
		if rank < 1 {
			return fmt.Errorf("example %d: rank %d, want at least 1", i, rank)
		}
	}
	return nil
}
