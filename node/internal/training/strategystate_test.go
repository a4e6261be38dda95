package training

import (
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

// Coordinators start each planned run without the strategy's state, so nodes must do the same.
func TestStrategyStateBelongsToOneRun(t *testing.T) {
	t.Parallel()
	b := newPrivateTrainer(t, 10, .5)
	var tasks []Task
	for _, began := range []uint64{0, 1, 12} {
		// a non-private and a private task
		for _, task := range []*choirv1.Task{b.task(nil), b.round(1, 0)} {
			task.Began = began
			tasks = append(tasks, NewTask(task))
		}
	}
	for i, writer := range tasks {
		b.ok(b.StrategyState.savePending(writer.Key, writer.Spec, [][]float32{{7}}))
		b.ok(b.StrategyState.Commit(writer.Job.Name))
		for k, reader := range tasks {
			got, err := b.StrategyState.load(reader.Spec, 1, 1)
			if err != nil || (got != nil) != (i == k) {
				t.Errorf("run %d finds %v of run %d, error %v", k, got, i, err)
			}
		}
	}
}
