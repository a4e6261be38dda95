package fedavg

import "math"

// QFedAvg gives more weight to nodes on whose examples the model does badly (Li et al. 2020, "Fair
// Resource Allocation in Federated Learning", Algorithm 2): it minimises Σ F^(q+1)/(q+1) over the
// nodes' losses F. The paper's step is Σ Δ_k / Σ h_k with Δ_k = F^q·L·(w − w_k), h_k =
// q·F^(q−1)·‖L(w − w_k)‖² + L·F^q and L = 1/η, η the local learning rate. With F^q as the update's
// weight, this is the weighted mean of the deltas divided by the weighted mean of 1 + q·L·‖w −
// w_k‖²/F. The number of a node's examples does not matter.
type QFedAvg struct {
	Q float64 // q, at least 0: a larger q is fairer; 0 is uniform FedAvg
}

// maxFairLoss is the loss, in nat, that gives an update the largest weight: that of a model that
// guesses among 54 classes. Higher losses get the same weight. The smallest weight is 1.
const maxFairLoss = 4

// Needs implements Strategy.
func (q QFedAvg) Needs() Needs { return Needs{Scalars: 1} }

// Local implements Strategy.
func (q QFedAvg) Local(l *Local) error {
	loss, err := l.Loss()
	if err != nil {
		return err
	}
	if _, err := l.Train(); err != nil {
		return err
	}
	l.Weight = int64(math.Round(float64(l.Cap) * math.Min(1, math.Pow(loss/maxFairLoss, q.Q))))
	l.Scalars[0] = 1
	if square := l.squaredDeltaNorm(); q.Q > 0 && square > 0 && loss > 0 {
		l.Scalars[0] = math.Min(MaxScalar, 1+q.Q*square/(l.Config.Rate*loss))
	}
	return nil
}

// squaredDeltaNorm is ‖Params − Global‖².
func (l *Local) squaredDeltaNorm() (square float64) {
	for _, r := range l.Touched() {
		for i := r.From; i < r.To; i++ {
			d := float64(l.Params[i]) - float64(l.Global[i])
			square += d * d
		}
	}
	return square
}

// Server implements Strategy.
func (QFedAvg) Server(r *Round) error {
	r.Move(1/r.Scalar(0), r.Delta())
	return nil
}
