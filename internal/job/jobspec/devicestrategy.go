package jobspec

import (
	"choir.example/fedavg"
	"choir.example/internal/config/setting"
)

// CheckDeviceLearning rejects an algorithm that relies on the same nodes taking part again.
func CheckDeviceLearning(a *fedavg.Algorithm) error {
	if a.Strategy.Needs().Memory > 0 {
		return setting.Errorf("strategy.name", " selects a strategy that keeps state on each node, but "+
			"devices may never return; remove strategy, or use fedavgm or fedadam")
	}
	return nil
}
