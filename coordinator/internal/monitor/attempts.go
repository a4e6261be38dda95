package monitor

import (
	"fmt"
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/internal/state"
)

// minAbandoned is the number of consecutive abandoned attempts that raises an alert. Fewer are
// normal when a node or a coordinator restarts.
const minAbandoned = 3

// minAbandonedByDevices replaces minAbandoned for devices, which often go offline during a round.
const minAbandonedByDevices = 30

// abandonedAttempts returns the attempts that a job has abandoned since it last closed a round,
// newest first.
func abandonedAttempts(j *state.Job) (attempts []*state.Round) {
	for _, r := range slices.Backward(j.Rounds) {
		switch r.Phase {
		case state.PhaseClosed:
			return attempts
		case state.PhaseAbandoned:
			attempts = append(attempts, r)
		}
	}
	return attempts
}

// keepsAbandoning describes a masked job whose attempts keep being abandoned, and otherwise returns
// nil. Attempts that need complete fixed sets do not count towards max_attempts, so no run fails.
func keepsAbandoning(j *state.Job) *stall {
	attempts := abandonedAttempts(j)
	if len(attempts) < minAbandoned || attempts[0].Masks == nil {
		return nil
	}
	if j.Declared().Devices && len(attempts) < minAbandonedByDevices {
		return nil
	}
	return &stall{
		text: fmt.Sprintf("cannot complete round %d: %s", attempts[0].Number, attempts[0].Reason),
		fix:  advice.New("fix the cause, and the job retries automatically", peersHint(j))}
}

// peersHint returns a suffix for an alert's advice if the job's last attempt could not form its
// masking groups.
func peersHint(j *state.Job) advice.Text {
	attempts := abandonedAttempts(j)
	if len(attempts) == 0 || attempts[0].Masks == nil || len(attempts[0].Masks.Groups) > 0 ||
		j.Declared().Devices {
		return nil
	}
	return advice.New("; owners who pin peers should check their peers files against the output of ",
		advice.Choir("node fingerprint"),
		" on each peer, because a restored node has a new fingerprint")
}

// lacksFirstEvaluation describes a job that repeats its run because too few nodes evaluated its
// first model, and otherwise returns nil. The alert stays during the repeated run.
func (a *assessor) lacksFirstEvaluation(j *state.Job) *stall {
	if j.Ending.Outcome != state.RunHeld || !a.State.StartsOver(j) {
		return nil
	}
	made, _ := a.State.Made(j)
	risk := ""
	if j.Declared().Masks.On {
		risk = "; if only one owner imports, the change in the sums reveals statistics of its new rows"
	}
	return &stall{text: "could not evaluate its last run: " + made.Withheld(),
		fix: advice.New("ask each owner to run ", advice.Choir("node status"),
			", and to import more rows if it shows 0 for validation; the job retries automatically, and ",
			advice.Choir("job show JOB", j.Name), " says when", risk)}
}
