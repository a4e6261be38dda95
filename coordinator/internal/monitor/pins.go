package monitor

import (
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// maxNamedPins is the maximum number of peers files that an alert describes.
const maxNamedPins = 3

// missingPins returns reasons.MissingPins if pins keep a job from forming masking groups.
// Attempts outlast their run, so the result holds between failed runs too.
func (a *assessor) missingPins(j *state.Job) []string {
	attempts, o := abandonedAttempts(j), a.Outlooks[j.Name]
	if len(attempts) < minAbandoned && j.Ending.Failed == 0 || o.Available < o.Needed {
		return nil
	}
	// The newest attempts may have ended for another reason, such as a restart.
	for _, r := range attempts[:min(len(attempts), minAbandoned)] {
		if found := reasons.MissingPins(r.Reason); found != nil {
			return found
		}
	}
	return nil
}

// addStalePins raises one alert for all jobs that checkJob has found to be stalled by pins.
func (a *assessor) addStalePins() {
	jobs := a.stalledByPins
	if jobs == nil {
		return
	}
	var files []string
	for _, name := range jobs {
		for _, clause := range a.missingPins(a.State.Jobs[name]) {
			if clause != "" {
				files = sortedSet(append(files, clause))
			}
		}
	}
	a.add(&choirv1.Concern{Kind: overview.Stalled, Job: jobs[0], Jobs: jobs,
		Model: a.State.Jobs[jobs[0]].MustSpec().Model,
		Text: overview.Jobs(jobs) + " cannot complete rounds: too few of the participating nodes have " +
			"pinned each other" + strings.Join(files[:min(len(files), maxNamedPins)], "")},
		advice.New("ask the owners to correct their peers files with the output of ",
			advice.Choir("node fingerprint"), " on each peer, because a restored node has a new ",
			"fingerprint. Pinned peers must also be online. The alert clears when an automatic retry ",
			"succeeds"))
}
