package training

import (
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// epochTimes remembers how long the node's last epoch of each job took, so that it trains only as
// many epochs as there is time for.
type epochTimes struct {
	now   func() time.Time         // nil: ignore time
	byJob map[string]time.Duration // by job

	taskStart  time.Time // when the task arrived
	trainStart time.Time // when its training began
	epochs     int       // number of epochs of this training
}

// maxEpochTimes is the maximum number of remembered jobs.
const maxEpochTimes = 64

// trainingShare is the share of the remaining time that training may use. The rest is for the
// upload, and in case an epoch takes longer.
const trainingShare = .8

// begin records that a task arrived, by a clock that may be nil.
func (p *epochTimes) begin(now func() time.Time) {
	p.now = now
	if p.now != nil {
		p.taskStart = p.now()
	}
}

// plan returns how many epochs to train now; 0 means as many as the job wants. If there is no time
// for all, and the strategy accepts fewer, it returns as many as fit, but at least one.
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

// end records that the training ended.
func (p *epochTimes) end(job string) {
	if p.now == nil {
		return
	}
	if _, known := p.byJob[job]; p.byJob == nil || !known && len(p.byJob) >= maxEpochTimes {
		p.byJob = map[string]time.Duration{}
	}
	p.byJob[job] = p.now().Sub(p.trainStart) / time.Duration(p.epochs)
}
