package training

import (
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// epochTimes records the duration of the node's last epoch for each job, so that the node trains
// only as many epochs as fit in the round.
type epochTimes struct {
	// now is the clock for timing epochs. If it is nil, the node trains all epochs regardless of
	// the round's deadline.
	now   func() time.Time
	byJob map[string]time.Duration // duration of one epoch, keyed by job name

	taskStart  time.Time // when the task arrived
	trainStart time.Time // when training started
	epochs     int       // number of epochs in the current training
}

// maxEpochTimes is the maximum number of jobs for which a duration is recorded.
const maxEpochTimes = 64

// trainingShare is the fraction of the round's remaining time that training may use. The rest is
// reserved for the upload and for epochs that take longer than expected.
const trainingShare = .8

// begin records the arrival time of a task. `now` is the clock for timing epochs. If the clock is
// nil, the node trains all epochs regardless of the round's deadline.
func (p *epochTimes) begin(now func() time.Time) {
	p.now = now
	if p.now != nil {
		p.taskStart = p.now()
	}
}

// plan returns the number of epochs to train; 0 means the number that the job specifies. Some
// strategies let a slow node train for fewer epochs. With such a strategy, the result is limited to
// the epochs that the node can finish before the round ends, but is at least 1.
func (p *epochTimes) plan(t *choirv1.Task, s *ParsedJob) int {
	if p.now == nil {
		return 0
	}
	p.trainStart, p.epochs = p.now(), max(1, s.Local.Epochs)
	took := p.byJob[t.Job.Name]
	if took > 0 && t.RemainingMs > 0 && s.Strategy.Needs().Partial {
		left := time.Duration(min(t.RemainingMs,
			maxRoundMs))*time.Millisecond - p.trainStart.Sub(p.taskStart)
		p.epochs = max(1, min(p.epochs, int(trainingShare*float64(left)/float64(took))))
	}
	return p.epochs
}

// end records the time per epoch of the training that has just finished.
func (p *epochTimes) end(job string) {
	if p.now == nil {
		return
	}
	if _, known := p.byJob[job]; p.byJob == nil || !known && len(p.byJob) >= maxEpochTimes {
		p.byJob = map[string]time.Duration{}
	}
	p.byJob[job] = p.now().Sub(p.trainStart) / time.Duration(p.epochs)
}
