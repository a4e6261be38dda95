package dp

import "testing"

// admitted returns how many jobs of a sequence an account admits under a limit.
func admitted(limit Price, jobs ...Price) (n int) {
	var a Account
	for _, p := range jobs {
		if a = a.Begin(p); !a.Affords(Window{}, p, limit) {
			break
		}
		a, n = a.Pay(Window{}, p, 1), n+1
	}
	return n
}

// The second job adds so little noise that it is too expensive at the limit's Rényi order, and fits
// only at lower orders. An analyst who saw the first result and then picked a job that fits at any
// order would incur the delta of every order.
func TestFilterRefusesWhatFitsOnlyAtAnOrderChosenAfterwards(t *testing.T) {
	limit, first, second := Budget(3, 1e-5), Gaussian(10, 1), Gaussian(.8, .005).Times(1000)
	if both := first.Add(second); !both.Within(limit) {
		t.Fatalf("afterwards no order fits: epsilon %v", both.Epsilon(1e-5))
	}
	if n := admitted(limit, first, second); n != 1 {
		t.Errorf("the filter admits %d jobs, want only the first", n)
	}
	if n := admitted(limit, second, first); n < 1 {
		t.Error("a first job cannot have its own order")
	}
}

func TestFirstJobMayUseTheWholeLimit(t *testing.T) {
	for _, epsilon := range []float64{.5, 1, 3, 8} {
		for _, step := range []Price{Gaussian(30, 1), Gaussian(4, .05), Gaussian(2, .002).Times(50)} {
			limit, n := Budget(epsilon, 1e-5), int64(1)
			for step.Times(n + 1).Within(limit) {
				n += 1 + n/2000
			}
			for !step.Times(n).Within(limit) {
				n--
			}
			a := Account{}.Begin(step.Times(n)).Pay(Window{}, step, n-1)
			if !a.Affords(Window{}, step, limit) || a.Affords(Window{}, step.Times(n/100+3), limit) {
				t.Errorf("epsilon %v: the filter does not end with step %d of the plan", epsilon, n)
			}
		}
	}
}

// For Gaussian noise without subsampling, fixing the Rényi order admits as many steps as the best
// order does.
func TestFilterAdmitsAsManyGaussiansAsTheBestOrder(t *testing.T) {
	for _, epsilon := range []float64{1, 3, 8, 1000} {
		limit, p, most := Budget(epsilon, 1e-5), Gaussian(50, 1), int64(0)
		for i := range p {
			most = max(most, limit[i]/p[i])
		}
		a := Account{}.Begin(p)
		if !a.Affords(Window{}, p.Times(most), limit) || a.Affords(Window{}, p.Times(most+1), limit) {
			t.Errorf("epsilon %v: the filter does not admit exactly %d", epsilon, most)
		}
	}
}

func TestInvalidLimitAffordsNothing(t *testing.T) {
	if (Account{}).Affords(Window{}, Gaussian(50, 1), Budget(0, 1e-5)) {
		t.Error("epsilon 0 affords a release")
	}
}
