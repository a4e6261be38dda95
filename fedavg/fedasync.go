package fedavg

import (
	"math"

	"choir.example/internal/config/setting"
)

// fedAsync is asynchronous federated optimization (Xie et al. 2019, Algorithm 1): each arriving
// model is mixed into the global one, x ← (1−α_t)·x + α_t·x_new with α_t = α·s(stale). The proximal
// term μ, the paper's ρ, keeps nodes close to the model they started from.
type fedAsync struct {
	Mixing    float64 // α, the mixing weight, in (0, 1]
	Mu        float64 // μ, the weight of the proximal term, at least 0
	Staleness Staleness
}

// Staleness selects the function that discounts an update by the number of server steps since its
// node started training (Xie et al. 2019, §5.2).
type Staleness string

// These are the functions that the FedAsync paper uses to weight an update by its staleness, with
// the parameters from the paper's experiments.
const (
	polynomial Staleness = "polynomial" // weight is 1/√(1+stale)
	hinge      Staleness = "hinge"      // weight is 1 if stale ≤ 4, else 1/(10·(stale−4)+1)
	constant   Staleness = "constant"   // weight is always 1
)

// Needs implements Strategy.
func (fedAsync) Needs() Needs { return Needs{Uniform: true} }

// Local implements Strategy.
func (f fedAsync) Local(l *Local) error {
	if f.Mu == 0 {
		return FedAvg{}.Local(l)
	}
	return FedProx{Mu: f.Mu}.Local(l)
}

// Server implements Strategy.
func (fedAsync) Server(*Round) error { return errAsynchronous }

// Buffer implements Asynchronous.
func (fedAsync) Buffer() int { return 1 }

// Discount implements Asynchronous.
func (f fedAsync) Discount(stale int) float64 {
	const a, b = 10, 4
	switch {
	case f.Staleness == constant || f.Staleness == hinge && stale <= b:
		return 1
	case f.Staleness == hinge:
		return 1 / float64(a*(stale-b)+1)
	}
	return 1 / math.Sqrt(float64(1+stale))
}

// Arrive implements Asynchronous.
func (f fedAsync) Arrive(a *Arrival) error {
	alpha := f.Mixing * a.Discount
	for i, d := range a.Delta {
		arrived := float64(a.Begun[i]) + d
		a.Next[i] = float32(float64(a.Global[i]) + float64(alpha*(arrived-float64(a.Global[i]))))
	}
	return nil
}

// Check returns an error that names the first invalid setting. Algorithm.Check calls it.
func (f fedAsync) Check(*Algorithm) error {
	switch f.Staleness {
	case "", polynomial, hinge, constant:
	default:
		return setting.Errorf("strategy.staleness",
			" is %.40q; expected polynomial, hinge or constant", f.Staleness)
	}
	if !(f.Mixing > 0 && f.Mixing <= 1) {
		return setting.Errorf("strategy.mixing", " is %v; expected more than 0 and at most 1", f.Mixing)
	}
	if !(f.Mu >= 0) || math.IsInf(f.Mu, 0) {
		return setting.Errorf("strategy.mu", " is %v; expected a finite number of at least 0", f.Mu)
	}
	return nil
}
