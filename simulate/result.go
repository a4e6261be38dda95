package simulate

import "encoding/json"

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
	Personal  *Personal `json:"personal,omitempty"` // nil unless evaluation.personal is set
	// Diverged describes which round diverged and why. It is empty if the run did not diverge.
	Diverged string `json:"diverged,omitempty"`

	// Chance is true if the final model is no better than a baseline that predicts the class
	// frequencies. For a text label, it is true if training did not lower BaselineLoss. It is
	// false if the run has no rounds.
	Chance bool `json:"chance,omitempty"`
	// BaselineLoss is the initial model's loss, which Series also has as round 0. It is nil unless
	// the label is a text. Such a label has no accuracy: it is 0 here, and null in JSON.
	BaselineLoss *float64 `json:"baseline_loss,omitempty"`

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

// MarshalJSON encodes the result as a JSON object. If Ended is false, the final metrics are null
// rather than zero.
func (r Result) MarshalJSON() ([]byte, error) {
	type plain Result
	if r.BaselineLoss != nil {
		return r.marshalLosses()
	}
	if r.Ended() {
		return json.Marshal(plain(r))
	}
	return json.Marshal(struct {
		plain
		Final struct {
			Accuracy *float64 `json:"accuracy"`
			Loss     *float64 `json:"loss"`
		} `json:"final"`
	}{plain: plain(r)})
}

// marshalLosses is MarshalJSON for a text label, whose accuracies are null.
func (r Result) marshalLosses() ([]byte, error) {
	type plain Result
	type lossOnly struct {
		Measurement
		Accuracy *float64 `json:"accuracy"`
	}
	out := struct {
		plain
		Final  map[string]any `json:"final"`
		Series []lossOnly     `json:"series"`
	}{plain: plain(r), Final: map[string]any{"accuracy": nil, "loss": nil}}
	if r.Ended() {
		out.Final["loss"] = r.Final.Loss
	}
	for _, m := range r.Series {
		out.Series = append(out.Series, lossOnly{Measurement: m})
	}
	return json.Marshal(out)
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
