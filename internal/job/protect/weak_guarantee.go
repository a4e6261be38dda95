package protect

import (
	"fmt"

	"choir.example/internal/job/mechanism"
)

// TotalsDelta returns the differential privacy delta to use when reporting the total epsilon of
// several jobs. `ofCap` is the delta of the configured privacy limit, as text. See
// mechanism.TotalsDelta.
func TotalsDelta(ofCap string) float64 { return mechanism.TotalsDelta(ofCap) }

// WeakGuaranteeWarning returns a warning if epsilon is above 10 or delta is above 1e-4. Otherwise
// it returns "".
func WeakGuaranteeWarning(epsilon, delta float64) string {
	if epsilon <= 10 && delta <= 1e-4 {
		return ""
	}
	return fmt.Sprintf("epsilon %.4g at delta %v is a weak guarantee; typical values are an epsilon "+
		"of at most 10 and a delta of 1e-5", epsilon, delta)
}
