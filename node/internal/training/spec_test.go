package training

import (
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

// A local model trains for as many passes as the job has rounds.
func TestTheRoundsOfABacktestDoNotCount(t *testing.T) {
	task := NewTask(&choirv1.Task{Job: &choirv1.JobSpec{Rounds: 22}, Began: 12})
	if got := task.Spec.WithoutBacktest().Rounds; got != 10 || task.Job.Rounds != 22 {
		t.Errorf("%d rounds, and %d in the task", got, task.Job.Rounds)
	}
}
