package fedavg

import (
	"fmt"

	"choir.example/internal/config/setting"
)

// FedSGD is gradient descent across the federation (McMahan et al. 2017, §2). Each node takes one
// full-batch gradient step, so the weighted mean of the deltas is a gradient step on all nodes'
// examples. The effective learning rate is the local learning rate times Rate.
type FedSGD struct{ FedAvg }

// Local implements Strategy.
func (f FedSGD) Local(l *Local) error {
	l.Config.Epochs, l.Config.Steps, l.Config.Optimiser.Kind = 1, 0, "gd"
	return f.FedAvg.Local(l)
}

// Check rejects settings that are incompatible with a single gradient step per round.
func (FedSGD) Check(a *Algorithm) error {
	if a.Local.Steps > 1 {
		return setting.Errorf("local.steps", " is %d, but fedsgd takes one step per round; remove it, "+
			"or use strategy fedavg", a.Local.Steps)
	}
	if k := a.Local.Optimiser.Kind; a.Local.Epochs > 1 || k != "" && k != "sgd" && k != "gd" {
		return setting.At("local.epochs",
			fmt.Errorf("local: epochs is %d and the optimiser is %q, but fedsgd takes one step per round; "+
				"use 1 epoch with sgd, or use strategy fedavg", a.Local.Epochs, k))
	}
	return nil
}
