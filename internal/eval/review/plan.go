package review

import choirv1 "choir.example/proto/choir/v1"

// Window selects a node's newest rows. At time `At`, it contains the most recent fraction of the
// node's rows, and the field `Newest` gives that fraction. All rows that arrive later are included
// too, so the window grows with the table. The zero value selects all rows.
type Window struct {
	At     int64  // in Unix milliseconds
	Newest uint32 // the window's size at time `At`, in millionths of the node's rows
}

// WindowOf converts a protobuf message, which may be nil, to a Window.
func WindowOf(w *choirv1.RowWindow) Window { return Window{w.GetAtMs(), w.GetNewestPpm()} }

// Message converts the window to a protobuf message. It returns nil for the zero Window.
func (w Window) Message() *choirv1.RowWindow {
	if w == (Window{}) {
		return nil
	}
	return &choirv1.RowWindow{AtMs: w.At, NewestPpm: w.Newest}
}

// Plan describes how a recurring job trains in one run. The zero value continues training the
// served model on all rows.
type Plan struct {
	Train Window `json:",omitzero"`
	// Validation selects the validation rows that are used for early stopping and for deciding
	// whether to release the model.
	Validation Window `json:"Judge,omitzero"`
	// FromScratch is true if the run trains from scratch. It then starts with a round that recomputes the
	// column statistics.
	FromScratch bool `json:"Anew,omitempty"`
	// NewWeights replaces FromScratch in a masked network whose fixed sets are incomplete. The run
	// starts from an untrained model with the served model's statistics.
	NewWeights bool `json:",omitempty"`
	// Trial is true for an extra run that immediately follows another run, to test a different
	// range of rows or new column statistics.
	Trial bool `json:",omitempty"`
	// Margin is the amount by which the run's model must beat the served model in order to be
	// released, in tenths of a standard error. A negative margin lets it be slightly worse.
	Margin int32  `json:",omitempty"`
	Why    string `json:",omitempty"` // human-readable reason for the run
}

// PlanOf converts a protobuf message, which may be nil, to a Plan.
func PlanOf(p *choirv1.RunPlan) Plan {
	return Plan{WindowOf(p.GetTrain()), WindowOf(p.GetJudge()), p.GetAnew(), p.GetNewWeights(),
		p.GetTrial(), p.GetMargin(), p.GetWhy()}
}

// Message converts the plan to a protobuf message. It returns nil for the zero Plan.
func (p Plan) Message() *choirv1.RunPlan {
	if p == (Plan{}) {
		return nil
	}
	return &choirv1.RunPlan{Train: p.Train.Message(), Judge: p.Validation.Message(),
		Anew: p.FromScratch, NewWeights: p.NewWeights, Trial: p.Trial, Margin: p.Margin, Why: p.Why}
}
