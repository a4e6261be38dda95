//go:build unix

package sweep

import (
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
)

// Each process locks its index while it lives. It also meets a process of the other cell at a named
// pipe, so the cells must overlap and use all four indices.
func TestConcurrentCellsHaveDistinctWorkers(t *testing.T) {
	tier.Programs.Require(t)
	x := simulate.Experiment{Name: "workers", Rounds: 1, Seeds: []uint64{0, 1, 2, 3}}
	x.Partition.Nodes, x.Architecture.Name, x.Trainer.Dir = 2, "external", t.TempDir()
	x.Trainer.Command, x.Architecture.Model = python.Trainer(t, t.TempDir(), "json", `
import contextlib, fcntl, os
index = os.environ.get("CHOIR_WORKER")
import choir
@choir.trainer
def train(model, rows, task):
    assert task.worker == int(index) < task.workers == 4
    fcntl.flock(os.open(index, os.O_CREAT | os.O_RDWR), fcntl.LOCK_EX | fcntl.LOCK_NB)
    for bit in 1, 2:
        pipe = f"pipe-{bit}-{task.worker | bit}"
        with contextlib.suppress(FileExistsError):
            os.mkfifo(pipe)
        open(pipe, "w" if task.worker & bit else "r").close()
    return 1
choir.serve({"w": [0]})`)
	r, err := Run(testseed.Context(t), Config{Setups: []Setup{{Experiment: x}}, Dir: t.TempDir(),
		Fidelity: simulate.Math, Shard: Shard{Count: 1}, Workers: 4, Parallel: 2,
		Loader: &dataset.Loader{}})
	if err != nil || len(r.Runs) != 4 {
		t.Fatalf("%+v, %v", r, err)
	}
}
