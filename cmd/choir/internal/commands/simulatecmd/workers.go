package simulatecmd

import (
	"fmt"

	"choir.example/internal/usererr"
)

const maxWorkers = 1024

// workersFlag is the --workers flag of `simulate run` and `simulate sweep`.
type workersFlag struct {
	Workers int `help:"Total number of nodes that train at the same time, and of trainer processes. It does not change the results. Default: one per core." placeholder:"N"`
}

// checkWorkers validates the flag for the given number of concurrent runs.
func (f workersFlag) checkWorkers(parallel int) error {
	switch {
	case f.Workers < 0 || f.Workers > maxWorkers:
		return usererr.Usage(fmt.Sprintf("--workers is %d; expected 1 to %d", f.Workers, maxWorkers), "")
	case f.Workers > 0 && f.Workers < parallel:
		return usererr.Usage(fmt.Sprintf("--workers is %d, but --parallel %d needs a worker for each run",
			f.Workers, parallel), "omit --parallel")
	}
	return nil
}
