package simulate

import (
	"encoding/json"
	"math"
	"slices"
)

// Result is the outcome of a run. Scripts rely on its JSON form.
type Result struct {
	Name     string   `json:"name"`
	Seed     uint64   `json:"seed"`
	Fidelity Fidelity `json:"fidelity"`
	// Rounds is the number of completed rounds. A round that diverged is not counted here, or in
	// any of the fields below.
	Rounds          int            `json:"rounds"`
	Seconds         float64        `json:"seconds"`
	SecondsPerRound float64        `json:"seconds_per_round"`
	ModelDigest     string         `json:"model_digest"`
	Final           Measured       `json:"final"` // metrics of the last evaluated round
	RoundsTo        map[string]int `json:"rounds_to"`
	Skipped         []SkippedRound `json:"skipped,omitempty"`
	Spent
	Series []Measurement `json:"series"`
	Report string        `json:"report"`
	// Saturated is the total number of update coordinates that were outside compression.range and
	// were clipped to it.
	Saturated int64     `json:"saturated"`
	Personal  *Personal `json:"personal,omitempty"` // nil unless examples are held out
	// PerNode holds the final model's metrics on each node. It is nil if the run diverged, if its
	// trainer evaluates nothing, and in results from older versions.
	PerNode *NodeResults `json:"per_node,omitempty"`
	// Diverged describes which round diverged and why. It is empty if the run did not diverge.
	Diverged string `json:"diverged,omitempty"`

	// Chance is true if the final model is no better than a baseline that predicts the class
	// frequencies. For a text label, it is true if training did not lower BaselineLoss. It is
	// false if the run has no rounds.
	Chance bool `json:"chance,omitempty"`
	// BaselineLoss is the initial model's loss, which Series also has as round 0. It is nil unless
	// the label is a text.
	BaselineLoss *float64 `json:"baseline_loss,omitempty"`
	// LossOnly is true if the run has no accuracy, because the label is a text or the trainer's
	// evaluator does not count correct predictions. Accuracies are then 0 here, and null in JSON.
	LossOnly bool `json:"loss_only,omitempty"`

	// Figures holds the task's metrics for the final model on the test set, by name.
	Figures map[string]float64 `json:"figures,omitempty"`
	Decides string             `json:"-"` // name of the primary metric, which the quality gates check

	// Metrics holds a trainer's custom metrics, as means weighted by example count. Evaluation
	// metrics come from the last evaluation. Training metrics come from the last round, and their
	// names have the prefix "train.".
	Metrics map[string]float64 `json:"metrics,omitempty"`

	// Details has an entry for each round with further metrics or with warnings.
	Details []RoundDetails `json:"details,omitempty"`

	Privacy *PrivacySpent `json:"privacy,omitempty"` // nil unless the experiment is private

	// ServerDiverged is true if the run diverged while the updates were being combined into the new
	// model. Results from older versions lack this field.
	ServerDiverged bool `json:"server_diverged,omitempty"`

	// The following fields are set if the run uses stop_early or "release: best". In that case, the
	// fields ModelDigest, Final and Figures describe the round whose model was released.
	ReleasedRound int          `json:"released_round,omitempty"`
	Validation    []Validation `json:"validation,omitempty"` // validation metrics of each round
	// validation metrics of the released round
	Validated *Validation `json:"validated,omitempty"`
	Notes     []string    `json:"notes,omitempty"` // warnings and advice about the training

	Groups GroupCount `json:"groups,omitzero"` // zero unless updates are masked

	// Inputs holds the SHA-256 digest of each input (data, schema, encoder, initial model and
	// trainer code) under a key such as data.path. It is nil if the run has no such inputs, or if
	// it started without recording them.
	Inputs map[string]string `json:"inputs,omitempty"`
	// CodeChanged is true if earlier rounds used other code than Inputs describes.
	CodeChanged bool `json:"code_changed,omitempty"`
	// Version is the version of choir that finished the run, or "development" if the build
	// information contains none.
	Version string `json:"version,omitempty"`
}

// Ended reports whether the run ended normally, so that Final is valid. It returns false if no
// round was evaluated or the run diverged.
func (r *Result) Ended() bool { return len(r.Series) > 0 && r.Diverged == "" }

// Classifies reports whether accuracy and cross entropy describe the run's task. They do not for
// regression and recommendation. A run that diverged has no Figures to tell its task by.
func (r *Result) Classifies() bool {
	_, ok := r.Figures["accuracy"]
	return !r.LossOnly && (ok || r.Figures == nil)
}

// measuredJSON is the JSON form of a Measured, in which missing metrics are null.
type measuredJSON struct {
	Accuracy *float64 `json:"accuracy"`
	Loss     *float64 `json:"loss"`
	AUC      *float64 `json:"auc,omitempty"`
	Backdoor *float64 `json:"backdoor,omitempty"`

	Unmeasured bool `json:"unmeasured,omitempty"`
	NoLoss     bool `json:"no_loss,omitempty"`
}

func (r *Result) measuredJSON(m Measured) measuredJSON {
	if m.Unmeasured {
		return measuredJSON{Unmeasured: true}
	}
	out := measuredJSON{AUC: m.AUC, Backdoor: m.Backdoor, NoLoss: m.NoLoss}
	if !m.NoLoss {
		out.Loss = &m.Loss
	}
	if !r.LossOnly {
		out.Accuracy = &m.Accuracy
	}
	return out
}

// measurementJSON is the JSON form of a Measurement.
type measurementJSON struct {
	Round int `json:"round"`
	measuredJSON
	ModelDigest string `json:"model_digest"`
	Counted     int    `json:"updates"`
	Spent
}

func (r *Result) measurementJSON(m Measurement) measurementJSON {
	return measurementJSON{m.Round, r.measuredJSON(m.Measured), m.ModelDigest, m.Counted, m.Spent}
}

// MarshalJSON encodes the result as a JSON object, and adds the best round. If Ended is false, the
// final metrics are null rather than zero.
func (r Result) MarshalJSON() ([]byte, error) {
	type plain Result
	type bestJSON struct {
		measurementJSON
		Metric string  `json:"metric"`
		Value  float64 `json:"value"`
	}
	type complete struct {
		plain
		Best *bestJSON `json:"best,omitempty"`
	}
	all := complete{plain: plain(r)}
	if best := r.Best(); best != nil {
		all.Best = &bestJSON{r.measurementJSON(best.Measurement), best.Metric, best.Value}
	}
	if r.Ended() && !r.LossOnly &&
		!slices.ContainsFunc(r.Series, func(m Measurement) bool { return m.Unmeasured || m.NoLoss }) {
		return json.Marshal(all)
	}
	withNulls := struct {
		complete
		Series []measurementJSON `json:"series"`
		Final  measuredJSON      `json:"final"`
	}{complete: all, Series: []measurementJSON{}}
	for _, m := range r.Series {
		withNulls.Series = append(withNulls.Series, r.measurementJSON(m))
	}
	if r.Ended() {
		withNulls.Final = r.measuredJSON(r.Final)
	}
	return json.Marshal(withNulls)
}

// UnmarshalJSON decodes the output of MarshalJSON. Files of older versions lack the keys loss_only
// and unmeasured, and have zeros for missing metrics.
func (r *Result) UnmarshalJSON(b []byte) error {
	type plain Result
	if err := json.Unmarshal(b, (*plain)(r)); err != nil {
		return err
	}
	if !r.LossOnly && len(r.Series) > 0 && len(r.Figures) <= 1 &&
		!slices.ContainsFunc(r.Series,
			func(m Measurement) bool { return m.Measured != Measured{} }) {
		for i := range r.Series {
			r.Series[i].Unmeasured = true
		}
		r.Final.Unmeasured = true
		r.LossOnly = true
		r.Figures = nil
	}
	if _, ok := r.Figures["loss"]; ok && len(r.Figures) == 1 || r.BaselineLoss != nil {
		r.LossOnly = true
	}
	return nil
}

// Point returns the metrics of an evaluated round as a Point, without its traffic and details.
func (r *Result) Point(m Measurement) Point {
	p := Point{Round: m.Round, AUC: m.AUC, Digest: m.ModelDigest, Counted: m.Counted}
	p.Accuracy, p.Loss = r.accuracyAndLoss(m.Measured)
	return p
}

// accuracyAndLoss returns NaN for the values that were not measured.
func (r *Result) accuracyAndLoss(m Measured) (accuracy, loss float64) {
	switch {
	case m.Unmeasured:
		return math.NaN(), math.NaN()
	case r.LossOnly:
		return math.NaN(), m.LossOrNaN()
	}
	return m.Accuracy, m.LossOrNaN()
}

// Measured holds a model's metrics on the test set.
type Measured struct {
	Accuracy float64 `json:"accuracy"`
	Loss     float64 `json:"loss"`
	// AUC is the area under the ROC curve. It is nil unless the label has two classes and the test
	// set contains both.
	AUC *float64 `json:"auc,omitempty"`
	// Backdoor is the success rate of a backdoor attack: the fraction of examples outside the
	// target class that the model assigns to that class once the trigger is added. It is nil
	// without such an attack.
	Backdoor *float64 `json:"backdoor,omitempty"`
	// Unmeasured is true if a trainer with its own data evaluated no examples. Accuracy and Loss
	// are then 0 here, and null in the JSON form of a Result.
	Unmeasured bool `json:"unmeasured,omitempty"`
	// NoLoss is true if a Flower app evaluated examples, but reported no loss. Loss is then 0 here,
	// and null in the JSON form of a Result.
	NoLoss bool `json:"no_loss,omitempty"`
}

// LossOrNaN returns the loss, or NaN if none was measured.
func (m Measured) LossOrNaN() float64 {
	if m.Unmeasured || m.NoLoss {
		return math.NaN()
	}
	return m.Loss
}

// Measurement holds the results of a round that was evaluated.
type Measurement struct {
	Round int `json:"round"`
	Measured
	ModelDigest string `json:"model_digest"`
	Counted     int    `json:"updates"` // number of updates aggregated in this round
	// Spent is the total simulated time and traffic from the start of the run to the end of this
	// round.
	Spent
}

// Spent is the cost of a run in virtual time and simulated network traffic.
type Spent struct {
	VirtualSeconds float64 `json:"virtual_seconds"`
	BytesUp        int64   `json:"bytes_up"`   // total size of the updates sent by nodes
	BytesDown      int64   `json:"bytes_down"` // total size of the models sent to nodes
}

// SkippedRound describes a round that produced no model. The previous model remains in use.
type SkippedRound struct {
	Round  int    `json:"round"`
	Reason string `json:"reason"`
}
