package fedavg

import "cmp"

// FedAvg is federated averaging (McMahan et al. 2017, "Communication-Efficient Learning of Deep
// Networks from Decentralized Data", Algorithm 1): every node trains by SGD from the same model,
// and the next model is the old one plus the weighted mean of the deltas. A Rate other than 1 gives
// the generalised form with SGD on the server (Reddi et al. 2021, Algorithm 1).
type FedAvg struct {
	Rate    float64 // server learning rate; 0 means 1, which gives standard FedAvg
	Uniform bool    // weight all nodes equally instead of by their number of examples
}

// Needs implements Strategy.
func (f FedAvg) Needs() Needs { return Needs{Uniform: f.Uniform} }

// Local implements Strategy.
func (FedAvg) Local(l *Local) error {
	_, err := l.Train()
	return err
}

// Server implements Strategy.
func (f FedAvg) Server(r *Round) error {
	r.Move(f.rate(), r.Delta())
	return nil
}

func (f FedAvg) rate() float64 { return cmp.Or(f.Rate, 1) }
