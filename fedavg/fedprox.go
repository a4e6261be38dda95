package fedavg

// FedProx is FedAvg with a proximal term that keeps nodes close to the global model. Each node
// minimises its own loss plus μ/2·‖w − w_global‖² (Li et al. 2020, "Federated Optimization in
// Heterogeneous Networks", Algorithm 2). This allows slow nodes to take fewer steps than others.
type FedProx struct {
	FedAvg
	Mu float64 // μ, at least 0; 0 is equivalent to FedAvg
}

// Needs implements Strategy.
func (f FedProx) Needs() Needs { return Needs{Uniform: f.Uniform, Partial: true} }

// Local implements Strategy.
func (f FedProx) Local(l *Local) error {
	if f.Mu != 0 {
		l.addProximalTerm(f.Mu)
	}
	return f.FedAvg.Local(l)
}
