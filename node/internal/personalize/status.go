package personalize

import (
	"fmt"
	"time"

	"choir.example/internal/present/format"
)

// Status describes which model a node serves for a release that has personal models enabled: the
// personal model, or the federated model as a fallback.
type Status struct {
	Model   string `json:"model"`
	Release uint64 `json:"release"`
	// Rows is the number of rows that the personal model was trained on. It is 0 if the federated
	// model is served.
	Rows int       `json:"rows"`
	Time time.Time `json:"time,omitzero"` // when the personal model was trained
	Why  string    `json:"why,omitempty"` // why the federated model is served instead
	// Due is true if the personal model is being trained or is waiting to be trained. Training may
	// have to wait until a round finishes or the node's training hours begin.
	Due bool `json:"due,omitempty"`
}

// String formats the status as one line.
func (s Status) String() string {
	if s.Rows == 0 {
		return fmt.Sprintf("%s: serving the federated model, because %s", s.Model, s.Why)
	}
	line := fmt.Sprintf("%s: serving a personal model, trained on %s at %s", s.Model,
		format.Count(s.Rows, "row"), s.Time.UTC().Format("2006-01-02 15:04 MST"))
	if s.Due {
		line += "; retraining is pending"
	}
	return line
}

// Statuses returns the status of each release in use that has personal models enabled, sorted by
// name. It also wakes Run if any training is due.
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
			s.Why = "the personal model is not trained yet, and training is paused"
		default:
			s.Why = "the personal model is being trained"
		}
		if s.Due {
			a.wakeUp()
		}
		all = append(all, s)
	}
	return all
}
