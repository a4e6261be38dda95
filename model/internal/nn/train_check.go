package nn

import (
	"errors"
	"fmt"
	"math"

	"choir.example/model/internal/flat"
)

// Training errors that callers can test for with errors.Is.
var (
	ErrTarget   = errors.New("target out of range")
	ErrDiverged = errors.New("training diverged; lower the learning rate")
)

// DivergedError is returned by a Trainer when a value becomes NaN or infinite. It wraps
// ErrDiverged, and Where describes the value and the step.
type DivergedError struct{ Where string }

func (e *DivergedError) Error() string { return e.Where + ": " + ErrDiverged.Error() }
func (e *DivergedError) Unwrap() error { return ErrDiverged }

// check returns the number of examples, or an error if the arguments do not match the network. It
// does not scan for NaN or infinite values, because that would add about 10% to a short training
// run. Trainer.diagnose scans for such values later, and only if training diverges.
func (t *Trainer) check(params, x, y []float32, cfg *TrainConfig) (examples int, err error) {
	if examples, err = t.checkShapes(params, x, y); err != nil {
		return 0, err
	}
	if err := t.checkConfig(examples, cfg); err != nil {
		return 0, err
	}
	return examples, t.checkExamples(0, x, y)
}

// checkConfig returns an error if there are no examples, or if cfg is invalid for the network.
func (t *Trainer) checkConfig(examples int, cfg *TrainConfig) error {
	if examples == 0 {
		return flat.ErrEmpty
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	if cfg.LogitAdjustment {
		if err := t.network.spec.CheckLogitAdjustment(); err != nil {
			return err
		}
	}
	if cfg.Negatives > 0 {
		return t.network.CheckNegatives()
	}
	return nil
}

// checkExamples returns an error if a target or an id is out of range. first is the index of the
// first example, for use in error messages.
func (t *Trainer) checkExamples(first int, x, y []float32) error {
	n := t.network
	for i, v := range y {
		if !n.loss.Accepts(v) {
			return fmt.Errorf("example %d: the target is %v; expected %s: %w",
				first+i/n.Targets(), v, n.loss.ValidTargets(), ErrTarget)
		}
	}
	return t.checkIDs(first, x)
}

// checkShapes returns the number of examples, or an error if a length does not fit the network.
func (t *Trainer) checkShapes(params, x, y []float32) (examples int, err error) {
	n := t.network
	examples = len(x) / n.Inputs()
	switch {
	case len(params) != n.Size():
		return 0, fmt.Errorf("got %d parameters; expected %d", len(params), n.Size())
	case len(x) != examples*n.Inputs() || len(y) != examples*n.Targets():
		return 0, fmt.Errorf("got %d input values and %d targets; expected %d values and %d targets "+
			"per example",
			len(x), len(y), n.Inputs(), n.Targets())
	case examples > math.MaxInt32:
		return 0, fmt.Errorf("got %d examples; the maximum is 2^31-1", examples)
	}
	return examples, nil
}

// diagnose determines which error to report at the end of training. If training diverged, it checks
// whether an initial parameter or an input was already NaN or infinite. If so, the error names that
// value instead of reporting divergence. diagnose returns nil if err is nil and all trained
// parameters are finite.
func (t *Trainer) diagnose(err error, params, x []float32, done Training) error {
	if err == nil && t.firstNonFinite(params) < 0 {
		return nil
	}
	if i := t.firstNonFinite(t.backup); i >= 0 {
		return fmt.Errorf("%s is %v before the first step: %w",
			t.network.Tensors().Parameter(i), t.backup[i], flat.ErrNaN)
	}
	if i := flat.IndexNonFinite(x); i >= 0 {
		w := t.network.Inputs()
		return fmt.Errorf("example %d: value %d is %v: %w", i/w, i%w, x[i], flat.ErrNaN)
	}
	if err != nil {
		return err
	}
	i := t.firstNonFinite(params)
	return &DivergedError{fmt.Sprintf("%s is %v after %d steps",
		t.network.Tensors().Parameter(i), params[i], done.Steps)}
}

// firstNonFinite returns the index of the first parameter in t.touched that is NaN or infinite, or
// -1 if there is none.
func (t *Trainer) firstNonFinite(params []float32) int {
	for _, r := range t.touched {
		if i := flat.IndexNonFinite(params[r.From:r.To]); i >= 0 {
			return r.From + i
		}
	}
	return -1
}

// CheckLogitAdjustment returns an error unless the loss is softmax, which logit adjustment
// requires.
func (s Spec) CheckLogitAdjustment() error {
	if s.Loss != "softmax" {
		return errors.New("logit adjustment requires the softmax loss, but the loss is " + s.Loss)
	}
	return nil
}
