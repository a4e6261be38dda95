package personalize

import (
	"fmt"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/predict/personal"
	"choir.example/internal/present/format"
)

// Status describes which model a node serves for a release: the personal model, a mix of
// forecasts, or the federated model.
type Status struct {
	Model   string `json:"model"`
	Release uint64 `json:"release"`
	// Rows is the number of rows that the personal model was trained on. It is 0 if no personal
	// model is served.
	Rows int       `json:"rows"`
	Time time.Time `json:"time,omitzero"` // when the personal model was trained
	Why  string    `json:"why,omitempty"` // why the federated model is served instead
	// Due is true if the personal model is being trained or is waiting to be trained. Training may
	// have to wait until a round finishes or the node's training hours begin.
	Due bool `json:"due,omitempty"`
	// Calibrated reports whether the prediction interval is calibrated on the node's rows. It is nil
	// if the release has no interval.
	Calibrated *bool `json:"calibrated,omitempty"`
	// Weights are those of the mix that is served for a model of totals.
	Weights *forecast.Weights `json:"weights,omitempty"`
}

// String formats the status as one line.
func (s Status) String() string {
	if s.Weights != nil {
		return fmt.Sprintf("%s: serving a mix of forecasts: %s", s.Model, s.Weights)
	}
	if s.Rows == 0 {
		return fmt.Sprintf("%s: serving the federated model, because %s%s", s.Model, s.Why,
			s.interval())
	}
	line := fmt.Sprintf("%s: serving a personal model, trained on %s at %s", s.Model,
		format.Count(s.Rows, "row"), s.Time.UTC().Format("2006-01-02 15:04 MST"))
	line += s.interval()
	if s.Due {
		line += "; retraining is pending"
	}
	return line
}

func (s Status) interval() string {
	const prefix = "; the prediction interval is "
	switch {
	case s.Calibrated == nil:
		return ""
	case *s.Calibrated:
		return prefix + "calibrated on this node's rows"
	case s.Rows > 0 && !s.Due:
		return fmt.Sprintf(prefix+"not calibrated, because that needs more validation rows (at "+
			"least %d rows or groups)", personal.MinCalibrationRows)
	}
	return prefix + "not calibrated on this node's rows"
}

// Statuses returns the status of each release in use that has personal models enabled, predicts
// an interval or forecasts totals, sorted by name. It also wakes Run if any training is due.
func (a *Adapter) Statuses() (all []Status) {
	if a.Server == nil {
		return nil
	}
	for _, used := range a.Server.InUse() {
		release, version := a.Server.Model(used.Name)
		if release == nil {
			continue
		}
		if release.Schema.Problem() == schemas.Totals {
			all = append(all, a.mixStatus(used.Name, version))
			continue
		}
		wanted, e := a.wants(release, version), a.entryOf(release)
		s := Status{Model: used.Name, Release: version, Due: wanted && a.isDue(release)}
		if release.Network.HasWindow() {
			s.Calibrated = new(e != nil && e.Model != nil && e.Model.Calibrated())
		} else if !wanted {
			continue
		}
		switch {
		case e != nil && e.Model != nil:
			s.Rows, s.Time = e.Rows, e.Time
		case !wanted:
			s.Why = "personal models are off"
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

func (a *Adapter) mixStatus(model string, version uint64) Status {
	weights, err := a.Server.MixWeights(model)
	s := Status{Model: model, Release: version, Weights: weights}
	switch {
	case err != nil:
		s.Why = "the node cannot use its table"
	case weights == nil:
		s.Why = "the node has no totals"
	}
	return s
}
