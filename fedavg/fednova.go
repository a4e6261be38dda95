package fedavg

import "cmp"

// FedNova averages directions instead of deltas, so that a node which takes more steps than others
// does not pull the model to its own optimum (Wang et al. 2020, "Tackling the Objective
// Inconsistency Problem in Heterogeneous Federated Optimization", §4, equation 8). Each node
// divides its delta by ‖a‖₁ of its local steps, and the server moves τ_eff = Σ p_i·‖a_i‖₁ along the
// mean. For plain SGD ‖a‖₁ is the number of steps. For momentum, FedProx's term and schedules it
// follows Table 1: model.TrainConfig.Travel divided by the learning rate. If it is the same on all
// nodes, FedNova is FedAvg.
type FedNova struct {
	FedAvg
	Mu float64 // μ of FedProx's term; 0 for none
}

// novaSteps is the number of steps an epoch that directions and ‖a‖₁ are scaled to. Every node must
// use the same number; the server's result does not depend on it. The direction of a single step
// would be too small for the grid, and that of many steps too large for its range on a node that
// takes only one.
const novaSteps = 4

// Needs implements Strategy.
func (f FedNova) Needs() Needs { return Needs{Uniform: f.Uniform, Partial: true, Scalars: 1} }

// Local implements Strategy.
func (f FedNova) Local(l *Local) error {
	if f.Mu > 0 {
		l.addProximalTerm(f.Mu)
	}
	done, err := l.Train()
	if err != nil || done.Steps == 0 || l.Config.Rate == 0 {
		return err
	}
	all := l.Config
	all.Epochs = l.Epochs // of all nodes, even if this one trains fewer
	unit, err := all.Travel(novaSteps*l.Epochs, f.Mu)
	if err != nil {
		return err
	}
	travel, err := l.Config.Travel(done.Steps, f.Mu)
	l.Scale, l.Scalars[0] = unit/travel, travel/unit
	return err
}

// Server implements Strategy.
func (f FedNova) Server(r *Round) error {
	r.Move(f.Rate*r.Scalar(0), r.Delta())
	return nil
}

// Check rejects optimisers without a known ‖a‖₁, and clipping: the length of a direction does not
// say how far a node moved.
func (f FedNova) Check(a *Algorithm) error {
	return cmp.Or(a.checkLocalOptimiser(f.Mu), a.checkUnclipped("fednova"))
}
