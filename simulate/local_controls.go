package simulate

import (
	"cmp"
	"fmt"

	"choir.example/internal/config/setting"
)

// epochExamples returns the number of examples that a node processes in one epoch. If the node
// takes a fixed number of steps, all of them count as one epoch. The assignment may be nil.
func (t *trial) epochExamples(node int, a *assignment) int {
	n, local, batch := len(t.parts[node]), t.algorithm.Local, t.algorithm.Batch
	a.apply(&local)
	if local.Steps == 0 {
		return n
	}
	if local.Optimiser.Kind == "gd" || t.exp.Strategy.Name == "fedsgd" {
		batch = n
	}
	perPass := (n + batch - 1) / batch
	return local.Steps/perPass*n + local.Steps%perPass*batch
}

// checkLocalSteps rejects a fleet whose nodes may take fewer steps than local.steps.
func (x *Experiment) checkLocalSteps() error {
	if x.Local.Steps > 0 && x.Fleet.Partial {
		return setting.Errorf("fleet.partial", " lets slow nodes run fewer epochs, but local.steps "+
			"fixes the number of steps; remove fleet.partial, or use local.epochs")
	}
	return nil
}

// workerEnv returns the environment variables that tell a trainer process which worker it is.
func (cfg *RunConfig) workerEnv(worker int) []string {
	return []string{fmt.Sprint("CHOIR_WORKER=", cfg.FirstWorker+worker),
		fmt.Sprint("CHOIR_WORKERS=", cmp.Or(cfg.TotalWorkers, cfg.FirstWorker+cfg.Workers))}
}
