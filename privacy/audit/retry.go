package audit

// Actions of a JobControlled by which a recurring job outlasts a failed run.
const (
	ActionFail  = "fail"  // the job rests in the middle of a run
	ActionRetry = "retry" // it goes on with that run, which gets no further rounds
)

// fail makes a job rest after a failed run, and reports whether it may.
func (j *jobHistory) fail() bool {
	allowed := j.mayRecur() && j.ended == "" && !j.waiting && !j.unmasked &&
		(j.last == nil || j.last.phase == phaseOver)
	j.waiting, j.failed, j.mustFail = true, true, false
	return allowed
}

// mayRecur reports whether a job recurs, or its terms are too old to say.
func (j *jobHistory) mayRecur() bool {
	return j.terms == nil || j.terms.Scope.IsZero() || j.terms.Scope.EveryRounds > 0
}

// retry lets a job go on with its failed run, and reports whether it may.
func (j *jobHistory) retry() bool {
	allowed := j.ended == "" && !j.paused && !j.stopping && j.waiting && j.failed
	j.waiting, j.failed = false, false
	return allowed
}

// dropFailedRun prepares for a new run, and reports whether the one before has failed. The
// strategy's state is dropped, and the number of an abandoned round is used up, unless it is 0.
func (j *jobHistory) dropFailedRun() bool {
	if !j.failed {
		return false
	}
	j.strategy = [32]byte{}
	switch { // the failed run's plan may have skipped numbers, and opened none
	case j.last != nil && (j.last.Round > 0 || j.hasStatistics):
		j.next, j.lastAttempt = j.last.Round+1, 0
	case j.last == nil && j.hasStartModel:
		j.next = 1
	}
	return true
}
