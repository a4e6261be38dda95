package fedavg

import (
	"fmt"

	"choir.example/internal/config/setting"
)

// FedSGD is SGD over the whole federation (McMahan et al. 2017, §2): each node takes one step along
// the gradient of all its examples, and the weighted mean of the deltas is a step along the
// gradient of all nodes' examples. The effective learning rate is the nodes' rate times Rate.
type FedSGD struct{ FedAvg }

// Local implements Strategy.
func (f FedSGD) Local(l *Local) error {
	l.Config.Epochs, l.Config.Optimiser.Kind = 1, "gd"
	return f.FedAvg.Local(l)
}

// Check rejects settings that a single step cannot have.
func (FedSGD) Check(a *Algorithm) error {
	if k := a.Local.Optimiser.Kind; a.Local.Epochs > 1 || k != "" && k != "sgd" && k != "gd" {
		return setting.At("local.epochs",
			fmt.Errorf("local: %d epochs by optimiser %q, but fedsgd takes one step a round: want 1 epoch by sgd, or strategy fedavg", a.Local.Epochs, k))
	}
	return nil
}
