package model

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/model/kernel"
)

// Errors of training that callers may test for.
var (
	ErrEmpty    = errors.New("there are no examples")
	ErrTarget   = errors.New("target out of range")
	ErrNaN      = errors.New("a value is not finite")
	ErrDiverged = errors.New("training diverged; lower the learning rate")
)

// DivergedError is a Trainer's ErrDiverged. It says where numbers stopped being finite.
type DivergedError struct{ Where string }

func (e *DivergedError) Error() string { return e.Where + ": " + ErrDiverged.Error() }
func (e *DivergedError) Unwrap() error { return ErrDiverged }

// check returns an error if the arguments do not fit the network. It does not look for values that
// are not finite, which would take a tenth of a small training: explain does so if the loss is not
// finite.
func (t *Trainer) check(params, x, y []float32, cfg *TrainConfig) (examples int, err error) {
	n := t.network
	if examples, err = t.checkShapes(params, x, y); err != nil {
		return 0, err
	}
	if examples == 0 {
		return 0, ErrEmpty
	}
	if err := cfg.Validate(); err != nil {
		return 0, err
	}
	if cfg.LogitAdjustment {
		if err := n.CheckLogitAdjustment(); err != nil {
			return 0, err
		}
	}
	if cfg.Negatives > 0 {
		if err := n.CheckNegatives(); err != nil {
			return 0, err
		}
	}
	for i, v := range y {
		if !n.loss.accepts(v) {
			return 0, fmt.Errorf("example %d: target %v, want %s: %w",
				i/n.Targets(), v, n.loss.wants(), ErrTarget)
		}
	}
	return examples, t.checkIDs(x)
}

// checkShapes returns the number of examples, or an error if a length does not fit the network.
func (t *Trainer) checkShapes(params, x, y []float32) (examples int, err error) {
	n := t.network
	examples = len(x) / n.Inputs()
	switch {
	case len(params) != n.Size():
		return 0, fmt.Errorf("%d parameters, want %d", len(params), n.Size())
	case len(x) != examples*n.Inputs() || len(y) != examples*n.Targets():
		return 0, fmt.Errorf("%d values and %d targets, want %d and %d an example",
			len(x), len(y), n.Inputs(), n.Targets())
	case examples > math.MaxInt32:
		return 0, fmt.Errorf("%d examples, at most 2^31-1", examples)
	}
	return examples, nil
}

// explain returns the reason why training failed with err, or ended with parameters that are not
// finite. Inputs that were not finite from the start come first. It returns nil if nothing is
// wrong.
func (t *Trainer) explain(err error, params, x []float32, done Training) error {
	if err == nil && t.notFinite(params) < 0 {
		return nil
	}
	if i := t.notFinite(t.before); i >= 0 {
		return fmt.Errorf("%s is %v before the first step: %w",
			t.network.parameter(i), t.before[i], ErrNaN)
	}
	if i := notFinite(x); i >= 0 {
		w := t.network.Inputs()
		return fmt.Errorf("example %d: value %d is %v: %w", i/w, i%w, x[i], ErrNaN)
	}
	if err != nil {
		return err
	}
	i := t.notFinite(params)
	return &DivergedError{fmt.Sprintf("%s is %v after %d steps",
		t.network.parameter(i), params[i], done.Steps)}
}

// notFinite returns the index of the first touched parameter that is NaN or infinite, or -1.
func (t *Trainer) notFinite(params []float32) int {
	for _, r := range t.touched {
		if part := params[r.From:r.To]; !Finite(part) {
			return r.From + notFinite(part)
		}
	}
	return -1
}

// parameter describes one of the flat parameters for an error.
func (n *Network) parameter(i int) string {
	for _, t := range n.Tensors() {
		if i < t.Offset+t.Len() {
			return fmt.Sprintf("parameter %d of %s", i-t.Offset, t.Name)
		}
	}
	return fmt.Sprintf("parameter %d", i)
}

// Finite reports whether every value is a finite number.
func Finite(x []float32) bool {
	top := kernel.MaxAbs(x)
	return top-top == 0
}

// notFinite returns the index of the first value that is NaN or infinite, or -1.
func notFinite(x []float32) int {
	return slices.IndexFunc(x, func(v float32) bool { return v-v != 0 })
}
