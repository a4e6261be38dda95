package fedavg

import "math"

// qFedAvg gives more weight to nodes on which the model has a high loss (Li et al. 2020, "Fair
// Resource Allocation in Federated Learning", Algorithm 2). It minimises Σ F^(q+1)/(q+1) over the
// nodes' losses F. A node's number of examples does not affect its weight.
//
// The paper's step is Σ Δ_k / Σ h_k, where Δ_k = F^q·L·(w − w_k), h_k = q·F^(q−1)·‖L(w − w_k)‖² +
// L·F^q, and L is the inverse of the local learning rate. With F^q as each update's weight, this
// equals the weighted mean of the deltas divided by the weighted mean of 1 + q·L·‖w − w_k‖²/F.
type qFedAvg struct {
	Q float64 // fairness exponent, at least 0; larger is fairer, and 0 is unweighted FedAvg
}

// maxFairLoss is the loss, in nats, at and above which an update gets the maximum weight. It is
// about the loss of random guessing among 54 classes. The minimum weight is 1.
const maxFairLoss = 4

// Needs implements Strategy.
func (q qFedAvg) Needs() Needs { return Needs{Scalars: 1} }

// Local implements Strategy.
func (q qFedAvg) Local(l *Local) error {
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

// squaredDeltaNorm returns ‖Params − Global‖².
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
func (qFedAvg) Server(r *Round) error {
	r.Move(1/r.Scalar(0), r.Delta())
	return nil
}
