package review

import choirv1 "choir.example/proto/choir/v1"

// Window names a node's newest rows: a share of those that it had at a time, and all that came
// later. So it grows with the table. The zero value has all rows.
type Window struct {
	At     int64  // in Unix milliseconds
	Newest uint32 // the share, in millionths
}

// WindowOf reads a message, which may be nil.
func WindowOf(w *choirv1.RowWindow) Window { return Window{w.GetAtMs(), w.GetNewestPpm()} }

// Message is nil for a window of all rows.
func (w Window) Message() *choirv1.RowWindow {
	if w == (Window{}) {
		return nil
	}
	return &choirv1.RowWindow{AtMs: w.At, NewestPpm: w.Newest}
}

// Plan says how a recurring job trains in one run. The zero value trains on from the served model,
// on all rows.
type Plan struct {
	Train Window `json:",omitzero"`
	Judge Window `json:",omitzero"`  // of the validation rows, for stopping and the release
	Anew  bool   `json:",omitempty"` // it begins with a statistics round and a new model
	Trial bool   `json:",omitempty"` // it follows another run at once
	// by how many tenths of a standard error its model must beat the served one
	Margin int32  `json:",omitempty"`
	Why    string `json:",omitempty"` // for people
}

// PlanOf reads a message, which may be nil.
func PlanOf(p *choirv1.RunPlan) Plan {
	return Plan{WindowOf(p.GetTrain()), WindowOf(p.GetJudge()), p.GetAnew(), p.GetTrial(),
		p.GetMargin(), p.GetWhy()}
}

// Message is nil for the zero plan.
func (p Plan) Message() *choirv1.RunPlan {
	if p == (Plan{}) {
		return nil
	}
	return &choirv1.RunPlan{Train: p.Train.Message(), Judge: p.Judge.Message(), Anew: p.Anew,
		Trial: p.Trial, Margin: p.Margin, Why: p.Why}
}
