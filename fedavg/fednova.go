package fedavg

import "cmp"

// fedNova averages normalised deltas, so that a node that takes more steps than others does not
// pull the model towards its own optimum (Wang et al. 2020, "Tackling the Objective Inconsistency
// Problem in Heterogeneous Federated Optimization", §4, equation 8). Each node divides its delta by
// ‖a‖₁, its effective number of local steps. The server multiplies the mean of the results by τ_eff
// = Σ p_i·‖a_i‖₁.
//
// For plain SGD, ‖a‖₁ is the number of steps. With momentum, a proximal term or a schedule, it
// follows Table 1 of the paper and equals model.TrainConfig.Travel divided by the learning rate. If
// ‖a‖₁ is the same on all nodes, FedNova is equivalent to FedAvg.
type fedNova struct {
	FedAvg
	Mu float64 // μ, the weight of FedProx's proximal term; 0 disables it
}

// novaSteps is the number of training steps per epoch to which deltas are normalised. Each node
// rescales its delta as if it had taken this many steps. It also reports the ratio of its actual
// effective step count (‖a‖₁) to the normalised one. All nodes must use the same value, but the
// aggregated result does not depend on which value that is.
//
// The value is a compromise. A delta rescaled to a single step would be too small for the
// quantisation grid. A delta rescaled from one step to many would exceed the grid's range.
const novaSteps = 4

// Needs implements Strategy.
func (f fedNova) Needs() Needs { return Needs{Uniform: f.Uniform, Partial: true, Scalars: 1} }

// Local implements Strategy.
func (f fedNova) Local(l *Local) error {
	if f.Mu > 0 {
		l.addProximalTerm(f.Mu)
	}
	done, err := l.Train()
	if err != nil || done.Steps == 0 || l.Config.Rate == 0 {
		return err
	}
	all := l.Config
	// All nodes must rescale their deltas to the same number of training steps. Compute that number
	// from the job's number of steps or epochs, even if this node trained for fewer epochs.
	all.Epochs = l.Epochs
	unit, err := all.Travel(cmp.Or(all.Steps, novaSteps*l.Epochs), f.Mu)
	if err != nil {
		return err
	}
	travel, err := l.Config.Travel(done.Steps, f.Mu)
	l.Scale, l.Scalars[0] = unit/travel, travel/unit
	return err
}

// Server implements Strategy.
func (f fedNova) Server(r *Round) error {
	r.Move(f.rate()*r.Scalar(0), r.Delta())
	return nil
}

// Check rejects optimisers for which FedNova cannot compute the effective number of local steps
// (‖a‖₁). It also rejects clipping. FedNova rescales each delta, so the delta's norm does not show
// how much the node's model changed.
func (f fedNova) Check(a *Algorithm) error {
	return cmp.Or(a.checkLocalOptimiser(f.Mu), a.checkUnclipped("fednova"))
}
