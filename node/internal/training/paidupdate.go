package training

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/job/mechanism"
	"choir.example/node/internal/budget"
	choirv1 "choir.example/proto/choir/v1"
)

// paidFile returns the name of the file that caches a job's last noised update, for which privacy
// budget has already been spent. Another attempt at the same round reuses the update and spends no
// further budget.
func paidFile(job string) string { return "paid-" + jobFile(job) }

// paidFor returns the cache key of a noised update. Tasks with the same key can reuse the update.
func paidFor(t *choirv1.Task) string {
	tasks := fmt.Sprintf("%s %d %x %x", budget.AccountKey(t.Job), t.Key.Round, t.Model,
		t.StrategyState)
	// Include the quantisation step sizes in the cache key, because an update is valid only for the
	// grid to which it was rounded.
	if len(t.Steps) > 0 {
		tasks += fmt.Sprint(t.Steps)
	}
	if len(t.TilesId) > 0 {
		tasks += fmt.Sprintf(" tiles %x", t.TilesId)
	}
	// Include the last day of the job's window in the cache key. An update from an earlier day may
	// have been trained on rows that have since left the window, so it must not be reused.
	if t.Day != 0 {
		tasks += fmt.Sprint(" day ", t.Day)
	}
	return tasks
}

// savePaidUpdate caches a noised update for which privacy budget has been spent, so that another
// attempt at the round can reuse it. The `rest` argument is normally the strategy's state. If
// training failed, `update` is empty and `rest` is the error text.
//
// Nothing is cached if each node adds only a share of the noise, because the update must then never
// be reused. If it were part of two sums, an attacker could average them to reduce the noise that
// the other nodes added.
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

// paidUpdate returns the cached update from an earlier attempt at the task's round, or nil if there
// is none.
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
