package simulate

import "encoding/json"

// Result is the outcome of a run. Scripts rely on its JSON form.
type Result struct {
	Name     string   `json:"name"`
	Seed     uint64   `json:"seed"`
	Fidelity Fidelity `json:"fidelity"`
	// rounds done; this and all fields below leave out a round that diverged
	Rounds          int            `json:"rounds"`
	Seconds         float64        `json:"seconds"`
	SecondsPerRound float64        `json:"seconds_per_round"`
	ModelDigest     string         `json:"model_digest"`
	Final           Measured       `json:"final"` // of the last measured round
	RoundsTo        map[string]int `json:"rounds_to"`
	Skipped         []SkippedRound `json:"skipped,omitempty"`
	Spent
	Series []Measurement `json:"series"`
	Report string        `json:"report"`
	// coordinates of all updates that were outside compression.range, and were clipped to it
	Saturated int64     `json:"saturated"`
	Personal  *Personal `json:"personal,omitempty"` // nil unless evaluation.personal is set
	// which round diverged, and why; empty if none did
	Diverged string `json:"diverged,omitempty"`

	// Final is no better than guessing by the frequency of each class
	Chance bool `json:"chance,omitempty"`

	// what the label's task says about the last model on the test set, by name
	Figures map[string]float64 `json:"figures,omitempty"`
	Decides string             `json:"-"` // name of the figure that gates compare

	// a trainer's own metrics as means weighted by examples: those of the last evaluation, and as
	// train.NAME those of all trainings of the last round
	Metrics map[string]float64 `json:"metrics,omitempty"`

	Privacy *PrivacySpent `json:"privacy,omitempty"` // nil unless the experiment is private

	// the server's step diverged; missing in results of earlier versions
	ServerDiverged bool `json:"server_diverged,omitempty"`

	// The fields below are set in a run with stop_early or release: best. Its ModelDigest, Final and
	// Figures are those of the released round.
	ReleasedRound int          `json:"released_round,omitempty"`
	Validation    []Validation `json:"validation,omitempty"` // of each round
	Validated     *Validation  `json:"validated,omitempty"`  // of the released round
	Notes         []string     `json:"notes,omitempty"`      // advice on how training ended

	Groups GroupCount `json:"groups,omitzero"` // zero unless updates are masked

	// SHA-256 of each input, by a key such as data.path: data, schema, encoder, first model, and the
	// trainer's code. It is nil if the run has none of them, or began without recording them
	Inputs map[string]string `json:"inputs,omitempty"`
	// of choir in the program that finished the run; "development" if Go recorded none
	Version string `json:"version,omitempty"`
}

// Ended reports whether Final belongs to the last round. It does not if nothing was measured or the
// run diverged.
func (r *Result) Ended() bool { return len(r.Series) > 0 && r.Diverged == "" }

// MarshalJSON writes the result as an object. If the run did not end, the final figures are null,
// not zero.
func (r Result) MarshalJSON() ([]byte, error) {
	type plain Result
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

// Measured holds a model's metrics on the test set.
type Measured struct {
	Accuracy float64 `json:"accuracy"`
	Loss     float64 `json:"loss"`
	// area under the ROC curve; nil unless the label has two classes, and the test set both
	AUC *float64 `json:"auc,omitempty"`
	// success rate of a backdoor attack: the share of examples of other classes that the model
	// assigns to the target class if they have the trigger; nil without such an attack
	Backdoor *float64 `json:"backdoor,omitempty"`
}

// Measurement is a round that was measured.
type Measurement struct {
	Round int `json:"round"`
	Measured
	ModelDigest string `json:"model_digest"`
	Counted     int    `json:"updates"` // in this round's model
	Spent              // up to the end of this round
}

// Spent is the cost of a run: time on the virtual clock, and bytes on the simulated wire.
type Spent struct {
	VirtualSeconds float64 `json:"virtual_seconds"`
	BytesUp        int64   `json:"bytes_up"`   // of updates from nodes
	BytesDown      int64   `json:"bytes_down"` // of models to nodes
}

// SkippedRound is a round that made no model, so the previous one stays.
type SkippedRound struct {
	Round  int    `json:"round"`
	Reason string `json:"reason"`
}
