package state

import (
	"cmp"
	"maps"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/eval/gate"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// RunStatuses returns up to `last` of a job's latest runs, oldest first, including the one in
// progress. Like Standing, it is for display only.
func (s *State) RunStatuses(j *Job, last uint32) (runs []*choirv1.RunStatus) {
	history, spec := s.historyOf(j), j.MustSpec()
	for _, record := range history[len(history)-int(min(last, uint32(len(history)))):] {
		r, planned := *record, uint64(0)
		if r.Outcome == "" {
			r.count(j)
			r.Outcome = j.Shown()
			planned = r.plannedRounds(j, spec)
		}
		out := &choirv1.RunStatus{Number: r.Number, TimeMs: cmp.Or(r.Usage.Started, r.Time),
			Trial: r.Trial, FromAttempt: uint64(r.From), ToAttempt: uint64(r.To), FirstRound: r.FirstRound,
			LastRound: r.LastRound, Trained: r.Trained, Planned: planned, Parties: r.Parties,
			Usage: r.Usage.Message(), Outcome: r.Outcome}
		var model Release
		if m := r.Rejected; m != nil {
			model = Release{Label: m.Label, MadeUp: m.MadeUp,
				Variants: []Variant{{Evaluation: m.Evaluation}}}
		} else if made, ok := s.Release(spec.Model, r.Release); ok && r.Release > 0 {
			model = made
			out.Outcome = RunReleased
			out.Release = r.Release
			out.Recalled = made.Recalled > 0
			if why := made.Withheld(); why != "" {
				out.Outcome = RunHeld
				out.Release = 0
				r.Why = cmp.Or(made.WhyHeld(), reasons.Plain(why))
			}
		}
		out.Reason, out.Cause = reasonpb.Encode(r.Why)
		if model.Variants != nil && !model.MadeUp {
			out.Standing = model.validationStanding(len(spec.Schema) > 0)
			if out.Standing.Baseline == nil {
				out.Evaluation = model.Variants[0].Evaluation.Status(model.Task())
			}
		}
		runs = append(runs, out)
	}
	return runs
}

// plannedRounds returns the number of training rounds that the run in progress may reach.
func (r *runRecord) plannedRounds(j *Job, spec *choirv1.JobSpec) uint64 {
	if r.Trained == 0 && r.Number > 1 {
		return spec.EveryRounds + j.AfterBacktest
	}
	return uint64(r.Trained) + spec.Rounds - min(max(j.Passed(), j.Began), spec.Rounds) + j.AfterBacktest
}

// Status converts an evaluation to its RPC form, which includes the metrics computed from
// the raw sums.
func (e Evaluation) Status(labelTask task.Task) *choirv1.EvaluationSum {
	var own []*choirv1.Figure
	for _, name := range slices.Sorted(maps.Keys(e.Reported)) {
		own = append(own, &choirv1.Figure{Key: name, Millionths: e.Reported[name]})
	}
	if e.Examples == 0 {
		// No examples were evaluated, so omit metrics such as the AUC, which would be misleading.
		// Return only the metrics that external trainers reported.
		return &choirv1.EvaluationSum{Reported: own}
	}
	out := &choirv1.EvaluationSum{
		Nodes: uint64(e.Nodes), Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
		AucMillionths: e.AUC, Reported: own,
	}
	metricDefs := labelTask.Figures()
	for i, value := range e.Shown(labelTask) {
		f := metricDefs[i]
		if f.Lower && e.IsFromTrainers(labelTask) {
			f.Title = f.Key
		}
		if value != task.Unknown {
			out.Figures = append(out.Figures,
				&choirv1.Figure{Key: f.Key, Title: f.Title, Millionths: value, Lower: f.Lower})
		}
	}
	if e.Distance > 0 {
		out.Figures = append(out.Figures,
			&choirv1.Figure{Key: gate.AgreementKey, Title: gate.AgreementTitle,
				Millionths: gate.Agreement(e.Distance)})
	}
	if e.MeanRatio > 0 {
		out.Figures = append(out.Figures,
			&choirv1.Figure{Key: eval.MeanRatioKey, Title: eval.MeanRatioTitle,
				Millionths: int64(e.MeanRatio)})
	}
	return out
}
