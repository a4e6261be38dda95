package dp

import (
	"math"
	"testing"
)

func TestBudgetAgreesWithEpsilon(t *testing.T) {
	step := Gaussian(1.7, .05)
	var spent Price
	between(t, "zero price", spent.Epsilon(1e-5), 0, 0)
	for n := int64(1); n < 500; n++ {
		if spent = spent.Add(step); spent != step.Times(n) {
			t.Fatalf("Add and Times differ at %d steps", n)
		}
		e := spent.Epsilon(1e-5)
		if !spent.Within(Budget(e+1e-9, 1e-5)) || spent.Within(Budget(e-1e-12, 1e-5)) {
			t.Fatalf("%d steps: the budget's limit is not at epsilon %v", n, e)
		}
	}
}

func TestBadPricesAreInfinite(t *testing.T) {
	step, infinite, negative := Gaussian(1, 1), Gaussian(0, 1), Budget(math.NaN(), 1e-5)
	for name, p := range map[string]Price{
		"no noise": infinite, "overflowing sum": infinite.Add(step), "refund": step.Add(negative),
		"overflowing product": step.Times(1 << 40), "negative count": step.Times(-1),
		"negative": negative,
	} {
		if p.Within(Budget(1e300, .5)) || p.Within(infinite) || !math.IsInf(p.Epsilon(.5), 1) {
			t.Errorf("%s is affordable", name)
		}
	}
	if (Price{}).Within(negative) || step.Within(Budget(100, 0)) {
		t.Error("an invalid budget allows something")
	}
}

func BenchmarkPrice(b *testing.B) {
	for b.Loop() {
		Gaussian(1.7, .05)
	}
}
