package losses

import (
	"fmt"
	"slices"
)

// intervalLoss is the loss for regression with a prediction interval. The first of three outputs
// learns the mean, using half the squared error. The other two learn a lower and an upper quantile,
// using the pinball loss (Koenker and Bassett 1978, "Regression Quantiles").
type intervalLoss struct {
	squared
	quantiles [2]float64
}

// WindowOutputs is the number of outputs of a model with a prediction interval: the predicted value
// and the interval's two bounds.
const WindowOutputs = 3

func WindowLoss(low, high float64) string { return fmt.Sprintf("window %v %v", low, high) }

// parseIntervalLoss parses a loss name returned by WindowLoss.
func parseIntervalLoss(name string) (l intervalLoss, ok bool) {
	l.outputs = 1
	_, err := fmt.Sscanf(name, "window %g %g", &l.quantiles[0], &l.quantiles[1])
	return l, err == nil && name == WindowLoss(l.quantiles[0], l.quantiles[1])
}

// Quantiles returns the lower and upper quantiles of the named prediction interval loss. ok is
// false for any other loss.
func Quantiles(name string) (ends []float64, ok bool) {
	l, ok := parseIntervalLoss(name)
	return l.quantiles[:], ok
}

// CheckQuantiles returns an error unless q holds two increasing quantiles strictly between 0 and 1.
func CheckQuantiles(q []float64) error {
	if len(q) != 2 || !(0 < q[0] && q[0] < q[1] && q[1] < 1) {
		return fmt.Errorf("are %v; expected a lower and an upper quantile between 0 and 1, such as "+
			"[0.1, 0.9]", q)
	}
	return nil
}

func (l intervalLoss) check(shape []int) error {
	if err := CheckQuantiles(l.quantiles[:]); err != nil {
		return fmt.Errorf("window: quantiles %w", err)
	}
	if !slices.Equal(shape, []int{WindowOutputs}) {
		return fmt.Errorf("window: the output has shape %v; expected three values: the prediction and "+
			"both bounds of its interval", shape)
	}
	return nil
}

// IsWindow reports whether the named loss is for regression with a prediction interval.
func IsWindow(name string) bool {
	_, ok := parseIntervalLoss(name)
	return ok
}

func (l intervalLoss) Gradient(n int, out, y, dout []float32) float64 {
	sum, scale := 0.0, 1/float32(n)
	for i, truth := range y {
		z, dz := out[i*WindowOutputs:], dout[i*WindowOutputs:]
		off := z[0] - truth
		sum, dz[0] = sum+float64(off)*float64(off)/2, off*scale
		for k, q := range l.quantiles {
			off, slope := float64(z[1+k]-truth), -q
			if off > 0 {
				slope = 1 - q
			}
			sum, dz[1+k] = sum+slope*off, float32(slope)*scale
		}
	}
	return sum / float64(n)
}
