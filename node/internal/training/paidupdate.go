package training

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/budget"
	choirv1 "choir.example/proto/choir/v1"
)

// paidFile has a job's last noised update, so that a further attempt at its round costs nothing.
func paidFile(job string) string { return "paid-" + jobFile(job) }

// paidFor says which tasks an update answers.
func paidFor(t *choirv1.Task) string {
	tasks := fmt.Sprintf("%s %d %x %x", budget.AccountKey(t.Job), t.Key.Round, t.Model,
		t.StrategyState)
	if len(t.Steps) > 0 { // its integers mean nothing on another grid
		tasks += fmt.Sprint(t.Steps)
	}
	if t.Day != 0 { // rows that have left the window stay out
		tasks += fmt.Sprint(" day ", t.Day)
	}
	return tasks
}

// savePaidUpdate saves an update with the strategy's memory, or no update with the text of an
// error. A share of the noise serves one sum only: in two, the peers' shares would average out.
func (w *Trainer) savePaidUpdate(t *choirv1.Task, s *ParsedJob, update, rest []byte) error {
	if mechanism.SharesNoise(s.Privacy) {
		return nil
	}
	var b canon.Writer
	b.String(paidFor(t))
	b.Bytes(update)
	b.Bytes(rest)
	return w.StrategyState.write(paidFile(t.Job.Name), b.Buf)
}

// paidUpdate returns the update of an earlier attempt at the task's round; nil if there was none.
func (w *Trainer) paidUpdate(t *choirv1.Task, s *ParsedJob) (*fedavg.Update, error) {
	body, err := w.StrategyState.read(paidFile(t.Job.Name))
	r := canon.NewReader(body)
	if err != nil || r.String() != paidFor(t) {
		return nil, err
	}
	update, rest := r.Bytes(), r.Bytes()
	if len(update) == 0 {
		return nil, fmt.Errorf("in an earlier attempt: %s", rest)
	}
	p, err := fedavg.DecodePayload(update)
	if err != nil {
		return nil, err
	}
	memory, err := fedavg.DecodeState(rest, s.Strategy.Needs().Memory, s.Size())
	if err == nil && len(memory) > 0 {
		err = w.StrategyState.savePending(t.Key, s.spec, memory)
	}
	return &p.Update, err
}
