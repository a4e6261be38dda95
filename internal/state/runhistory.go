package state

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tally"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Limits on Job.History.
const (
	keepRuns     = 1000
	maxRunReason = 512 // in bytes
)

// runUpdated is the outcome of a run that gave way to a job update.
const runUpdated = "updated"

// runRecord summarises one run for display. No decision depends on it.
type runRecord struct {
	Number uint64
	Time   int64 `json:",omitempty"` // see choirv1.RunStatus, also for the fields without a comment
	Trial  bool  `json:",omitempty"`
	// The run made the attempts [From, To), as Job.Attempts counts them.
	From, To              int         `json:",omitempty"`
	FirstRound, LastRound uint64      `json:",omitempty"`
	Trained, Parties      uint32      `json:",omitempty"`
	Usage                 tally.Usage `json:",omitzero"`

	// Outcome is an Ending.Outcome, the state of an ended job, or runUpdated. It is empty during the
	// run.
	Outcome string          `json:",omitempty"`
	Why     *reasons.Reason `json:",omitempty"`
	// The metrics of an evaluated model are either in its release, or in Rejected.
	Release  uint64         `json:",omitempty"`
	Rejected *rejectedModel `json:",omitempty"`
}

// rejectedModel holds what State.Standing would read from the model's release.
type rejectedModel struct {
	Label      schemas.Kind `json:",omitempty"`
	MadeUp     bool         `json:",omitempty"`
	Evaluation Evaluation
}

// isInRun reports whether a run has begun and not ended. It may be paused.
func (j *Job) isInRun() bool { return !j.Ended() && j.Wakes == 0 }

// recordRuns updates the history of each job whose run the command began or ended. Comparing the
// states covers every way in which that can happen.
func (t *transition) recordRuns(old *State, c *choirv1.Command) {
	if !protocol.RunHistory.In(t.Speaks()) {
		return
	}
	now := cmp.Or(c.GetControlJob().GetTimeMs(), c.GetOpenRound().GetTimeMs(),
		c.Measurement.GetTimeMs())
	for _, name := range t.edited {
		was, j := old.Jobs[name], t.Jobs[name]
		if was == nil || j == nil || was.History != nil && was.isInRun() == j.isInRun() {
			continue
		}
		history := slices.Clone(old.historyOf(was))
		last := *history[len(history)-1]
		history[len(history)-1] = &last
		if was.isInRun() {
			last.Time = cmp.Or(last.Time, now)
		}
		switch {
		case was.isInRun() == j.isInRun():
		case was.isInRun():
			t.closeRunRecord(&last, j, c)
		case was.Wakes == 0 || was.Ending.Resumes: // the same run continues
			last.Outcome, last.Why, last.Release = "", nil, 0
		default:
			history = append(history,
				&runRecord{Number: last.Number + 1, Time: now, Trial: j.Plan.Trial, From: j.Attempts()})
		}
		j.History = history[max(0, len(history)-keepRuns):]
	}
}

func (t *transition) closeRunRecord(r *runRecord, j *Job, c *choirv1.Command) {
	r.end(j)
	r.Rejected = t.rejected
	switch made, _ := t.Made(j); {
	case j.Held > 0 && c.GetPublishRelease() != nil:
		r.Release = j.Held
	case made.Index == t.index:
		r.Release = made.Version
	case j.Ended() || r.Rejected != nil:
	case c.GetControlJob().GetAction() == actionUpdate:
		r.Outcome, r.Why = runUpdated, nil
	default:
		r.Outcome = RunFailed
	}
}

// end completes the record of the job's latest run, except for its model.
func (r *runRecord) end(j *Job) {
	r.count(j)
	r.Outcome, r.Why = cmp.Or(j.Ending.Outcome, JobFinished), j.Why()
	if j.Wakes == 0 || j.State == JobStopped && j.Ending.Interrupted {
		r.Outcome = j.State
	}
	if j.Cause == nil || len(j.Reason) > maxRunReason {
		r.Why = reasons.Plain(strings.ToValidUTF8(j.Reason[:min(len(j.Reason), maxRunReason)], ""))
	}
}

// count adds up the attempts of the job's latest run.
func (r *runRecord) count(j *Job) {
	r.To, r.Trained, r.Parties = j.Attempts(), 0, 0
	attempts := j.Rounds[max(0, r.From-j.Dropped):]
	if len(attempts) == 0 {
		return
	}
	r.FirstRound, r.LastRound, r.Usage = attempts[0].Number, j.Current().Number, j.Tally.Run
	for _, a := range attempts {
		if a.Phase != PhaseClosed {
			continue
		}
		r.Parties = max(r.Parties, a.Count)
		if a.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
			r.Trained++
		}
	}
}

// historyOf returns a job's runs, of which there is at least one. If none are recorded, it
// reconstructs the latest run and those that made a release.
func (s *State) historyOf(j *Job) (history []*runRecord) {
	if j.History != nil {
		return j.History
	}
	spec := j.MustSpec()
	latest := &runRecord{Trial: j.Plan.Trial, From: j.Dropped + j.latestRunStart(spec)}
	if !j.isInRun() {
		latest.end(j)
		latest.Time = j.Ending.Time
		made, _ := s.Made(j)
		if j.State == JobFinished || latest.To > latest.From && made.Index > j.Current().Opened {
			latest.Release = made.Version
		}
	}
	for _, r := range s.Releases[spec.Model] {
		if spec.EveryMs > 0 && r.Job == j.Name && r.From == 0 && r.Version != latest.Release {
			history = append(history, &runRecord{Number: uint64(len(history) + 1), Time: r.Time,
				Parties: uint32(r.Variants[0].Evaluation.Nodes), Outcome: RunReleased, Release: r.Version})
		}
	}
	latest.Number = uint64(len(history) + 1)
	return append(history, latest)
}

// latestRunStart estimates the index in j.Rounds at which an unrecorded run began.
func (j *Job) latestRunStart(spec *choirv1.JobSpec) int {
	if spec.EveryMs == 0 {
		return 0
	}
	for i, r := range slices.Backward(j.Rounds) {
		evaluated := r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE && r.Number <= spec.Rounds
		earlier := j.Tally.Due || r.Time != nil && r.Time.Opened < j.Tally.Run.Started
		if evaluated || earlier || r.Number < j.firstRound() {
			return i + 1
		}
	}
	return 0
}
