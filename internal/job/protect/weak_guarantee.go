package protect

import (
	"fmt"

	"choir.example/internal/job/mechanism"
)

// TotalsDelta returns the delta at which to state totals, given that of a cap.
func TotalsDelta(ofCap string) float64 { return mechanism.TotalsDelta(ofCap) }

// WeakGuaranteeWarning warns of a guarantee that promises little. It is empty for a usual one.
func WeakGuaranteeWarning(epsilon, delta float64) string {
	if epsilon <= 10 && delta <= 1e-4 {
		return ""
	}
	return fmt.Sprintf("epsilon %.4g at delta %v is a weak guarantee; usual are an epsilon of at most 10 "+
		"and a delta of 1e-5", epsilon, delta)
}
