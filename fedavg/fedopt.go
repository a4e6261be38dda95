package fedavg

import "math"

// FedOpt is the common base of FedAdagrad, FedAdam and FedYogi (Reddi et al. 2021, "Adaptive
// Federated Optimization", Algorithm 2). The server passes the mean delta to an adaptive optimiser
// as a pseudo-gradient, and every coordinate moves by Rate·m/(√v + τ). The three strategies differ
// in how they update the second moment v. As in the paper, v starts at τ² and there is no bias
// correction.
type FedOpt struct {
	Rate    float64 // server learning rate
	Uniform bool    // weight all nodes equally instead of by their number of examples
	Beta1   float64 // β₁, the decay rate of the first moment m, in [0, 1)
	Tau     float64 // τ > 0; larger values are less adaptive and closer to FedAvgM
}

// Needs implements Strategy.
func (f FedOpt) Needs() Needs { return Needs{Uniform: f.Uniform, State: 2} }

// Local implements Strategy.
func (FedOpt) Local(l *Local) error { return FedAvg{}.Local(l) }

// step applies the adaptive optimiser to the round's mean delta and writes the next model. The
// callback computes a coordinate's new second moment from its old second moment and its squared
// delta.
func (f FedOpt) step(r *Round, second func(v, square float64) float64) {
	m, v := r.State[0], r.State[1]
	for i, d := range r.Delta() {
		was := float64(v[i])
		// The stored second moment is zero only in the first round. Start it at τ², as the paper
		// does.
		if was == 0 {
			was = f.Tau * f.Tau
		}
		mean := float64(f.Beta1*float64(m[i])) + float64((1-f.Beta1)*d)
		squares := second(was, d*d)
		m[i], v[i] = float32(mean), float32(squares)
		r.Next[i] = float32(float64(r.Global[i]) + float64(f.Rate*mean)/(math.Sqrt(squares)+f.Tau))
	}
}
