package fedavg

import (
	"cmp"
	"math"
)

// FedBuff is buffered asynchronous aggregation (Nguyen et al. 2022, "Federated Learning with
// Buffered Asynchronous Aggregation", Algorithm 1). The server waits for K updates and moves the
// model by their mean. If a node trained on a model that is now s server steps old, its update has
// weight 1/√(1+s) (§5 of the paper).
type FedBuff struct {
	Rate float64 // server learning rate, η_g in the paper; 0 means 1
	K    int     // number of updates per server step
}

// Needs implements Strategy.
func (FedBuff) Needs() Needs { return Needs{Uniform: true} }

// Local implements Strategy.
func (FedBuff) Local(l *Local) error { return FedAvg{}.Local(l) }

// Server implements Strategy.
func (FedBuff) Server(*Round) error { return errAsynchronous }

// Buffer implements Asynchronous.
func (f FedBuff) Buffer() int { return f.K }

// Discount implements Asynchronous.
func (FedBuff) Discount(stale int) float64 { return 1 / math.Sqrt(float64(1+stale)) }

// Arrive implements Asynchronous. As in the paper, older updates get a lower weight, and the
// weighted sum is divided by the number of updates (K).
func (f FedBuff) Arrive(a *Arrival) error {
	a.Move(cmp.Or(f.Rate, 1)*a.Discount, a.Delta)
	return nil
}
