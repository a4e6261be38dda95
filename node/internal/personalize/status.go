package personalize

import (
	"fmt"
	"time"

	"choir.example/internal/present/format"
)

// Status says whether a personal model answers for a release that is to be adapted.
type Status struct {
	Model   string `json:"model"`
	Release uint64 `json:"release"`
	// training rows that the personal model has learnt from; 0 if the shared model answers
	Rows int       `json:"rows"`
	Time time.Time `json:"time,omitzero"` // when it was trained
	Why  string    `json:"why,omitempty"` // why the shared model answers
	// a training is under way, or waits for a round or for the node's hours
	Due bool `json:"due,omitempty"`
}

// String says it in a line.
func (s Status) String() string {
	if s.Rows == 0 {
		return fmt.Sprintf("%s: the shared model answers, because %s", s.Model, s.Why)
	}
	line := fmt.Sprintf("%s: a personal model answers, adapted to %s at %s", s.Model,
		format.Count(s.Rows, "row"), s.Time.UTC().Format("2006-01-02 15:04 MST"))
	if s.Due {
		line += "; it will be trained again"
	}
	return line
}

// Statuses returns those of the releases in use, sorted by name. A training that is due begins now,
// if it may.
func (a *Adapter) Statuses() (all []Status) {
	if a.Server == nil {
		return nil
	}
	for _, used := range a.Server.InUse() {
		release, version := a.Server.Model(used.Name)
		if release == nil || !a.wants(release, version) {
			continue
		}
		s := Status{Model: used.Name, Release: version, Due: a.isDue(release)}
		switch e := a.entryOf(release); {
		case e != nil && e.Model != nil:
			s.Rows, s.Time = e.Rows, e.Time
		case e != nil && !s.Due:
			s.Why = e.reason
		case a.Schedule.PauseReason() != "":
			s.Why = "the release is not adapted yet, and the node rests"
		default:
			s.Why = "the release is being adapted"
		}
		if s.Due {
			a.wakeUp()
		}
		all = append(all, s)
	}
	return all
}
