package fedavg

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model"
)

// ErrServerDiverged means that the server step produced values that are not finite. It also matches
// model.ErrDiverged with errors.Is.
var ErrServerDiverged error = divergedError{}

type divergedError struct{}

func (divergedError) Error() string {
	return "the server step diverged; lower the server's learning rate"
}

func (divergedError) Is(target error) bool { return target == model.ErrDiverged }

// serverError converts a divergence error from Strategy.Server to ErrServerDiverged, and returns
// other errors unchanged. Some strategies train a model on the server. The distinct error shows the
// user that the server's learning rate must be lowered, rather than the nodes' learning rate.
func serverError(err error) error {
	var training *model.DivergedError
	switch {
	case !errors.Is(err, model.ErrDiverged) || errors.Is(err, ErrServerDiverged):
		return err
	case errors.As(err, &training):
		return fmt.Errorf("train: %s: %w", training.Where, ErrServerDiverged)
	}
	return fmt.Errorf("%w: %w", err, ErrServerDiverged)
}

// checkStep returns an error if the next model or the server's state contains a value that is not
// finite. Such a model could be neither trained nor stored.
func (a *Algorithm) checkStep(next []float32, state [][]float32) error {
	if i := firstNonFinite(next); i >= 0 {
		what := fmt.Sprintf("parameter %d", i)
		for _, t := range a.Network.Tensors() {
			if i >= t.Offset && i < t.Offset+t.Len() {
				what = fmt.Sprintf("parameter %d of %s", i-t.Offset, t.Name)
			}
		}
		return fmt.Errorf("%s would be %v: %w", what, next[i], ErrServerDiverged)
	}
	for k, v := range state {
		if i := firstNonFinite(v); i >= 0 {
			return fmt.Errorf("coordinate %d of vector %d of the server's state would be %v: %w",
				i, k, v[i], ErrServerDiverged)
		}
	}
	return nil
}

// firstNonFinite returns the index of the first NaN or infinite value, or -1 if there is none.
func firstNonFinite(x []float32) int {
	if model.Finite(x) {
		return -1
	}
	return slices.IndexFunc(x, func(v float32) bool { return v-v != 0 })
}
