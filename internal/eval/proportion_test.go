package eval

import "testing"

// For 30 of 200 against 20 of 300, scipy.stats.chi2_contingency without correction gives 3.0429².
func TestProportions(t *testing.T) {
	if !ProportionHigher(30, 200, 20, 300, 3.042) || ProportionHigher(30, 200, 20, 300, 3.043) {
		t.Error("z is not 3.0429")
	}
	if ProportionHigher(20, 300, 30, 200, 0) || ProportionHigher(0, 9, 0, 9, 0) {
		t.Error("a lower or equal proportion is called higher")
	}
	checkClose(t, "standard error", ProportionStdErr(.2, 100), .04, 1e-15)
}
