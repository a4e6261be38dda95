package state

import (
	"encoding/json"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/protocol"
	"choir.example/internal/state/legacyrules"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// In rounds that opened before protocol 8, Apply chooses the best round and stops training early.
// These rules must never change; see package legacyrules.

// legacyStopRule returns the job's early stopping rule for a round of the given protocol version.
func (j *Job) legacyStopRule(spec *choirv1.JobSpec, version uint32) legacyrules.Rule {
	var s struct {
		Inputs       string
		Architecture struct{ Layers []struct{ Tails int } }
	}
	_ = json.Unmarshal(spec.Algorithm, &s) // the submission rejects malformed settings
	layers := s.Architecture.Layers
	return legacyrules.Rule{
		Patience:     spec.Patience,
		MinGain:      spec.MinGainPpm,
		TrustsAnyAUC: !protocol.LossNearChance.In(version),
		LossFirst:    s.Inputs == schemas.InputsTailBins || len(layers) > 0 && layers[0].Tails > 0,
		Pooled:       j.Declared().Devices,
	}
}

// point converts the evaluation of a round's model to the form that the early-stopping rule uses.
func (e *Evaluation) point(labelTask task.Task, round uint64) stopping.Point {
	p := legacyrules.PointOf(round, e.Nodes, new(e.counts()), e.Figures(labelTask))
	if task.LacksLoss(labelTask, p.Values) {
		p.Loss = task.Unknown
	}
	return p
}

// legacyCurve returns the job's learning curve: the evaluations of the models that it has produced since
// it last started training.
func (j *Job) legacyCurve(labelTask task.Task) (points []stopping.Point) {
	made := uint64(0)
	for _, r := range j.trainingRounds() {
		// Each round evaluates the previous round's model, so the first round adds no point to the
		// curve. A masked round also adds no point if too few fixed sets sent an evaluation.
		e := j.legacyEvaluations(r)[0]
		if made > 0 && (r.Masks == nil || !r.Masks.Blind) && !e.lacksMetrics(labelTask) {
			points = append(points, e.point(labelTask, made))
		}
		made = r.Number
	}
	return points
}

// legacyCompareRound is called when a training round closes. It compares the model that the round
// evaluated with the best earlier model, and updates j.Best.
func (j *Job) legacyCompareRound(spec *choirv1.JobSpec, r *Round, sets []*choirv1.SetEvaluation) {
	if !j.MayBeBest(spec, r) {
		return
	}
	// There is nothing to compare if too few nodes contributed to the evaluation, or if their
	// trainers gave no metric.
	e := j.legacyEvaluations(r)[0]
	labelTask := j.task()
	if e.Examples == 0 || e.lacksMetrics(labelTask) {
		return
	}
	latest, best := e.point(labelTask, j.Trained), j.Best.Evaluation.point(labelTask, j.Best.Round)
	best.Rarest = j.Best.Rarest
	latest.Sets, best.Sets = r.SetLosses(sets), j.Best.Sets
	if e.estimate {
		best = j.Best.Point
	}
	rule := j.legacyStopRule(spec, r.Protocol)
	if rule.Pooled {
		run := slices.DeleteFunc(j.legacyCurve(labelTask),
			func(p stopping.Point) bool { return p.Round <= j.Began })
		pool, complete := rule.Latest(run)
		if !complete {
			return
		}
		latest, best = pool, j.Best.Point
	}
	better, comparable := rule.Compare(labelTask, latest, best)
	if !comparable {
		return
	}
	if !better {
		j.Best.Worse++
		return
	}
	if e.estimate {
		j.Best = Best{Round: j.Trained, Model: r.Model, Since: j.Best.Since, Point: latest}
		return
	}
	e.dropHistograms()
	j.Best = Best{Round: j.Trained, Model: r.Model, Evaluation: e, Since: j.Best.Since, Sets: latest.Sets}
	if spec.MinGainPpm > 0 {
		j.Best.Rarest = latest.Rarest
	}
	if rule.Pooled {
		j.Best.Point = latest
	}
}

// legacyPlateaued reports whether the job's models have stopped improving.
//
// A run of a recurring job may start from the served model. In that case, copies of the served
// model's evaluation are prepended to the run's learning curve, as a baseline for the first rounds.
// A run that brings no gain can then stop after spec.Patience rounds. Without the copies, it would
// need twice as many rounds. Devices evaluate the served model on too few rows for a baseline.
func (j *Job) legacyPlateaued(spec *choirv1.JobSpec) bool {
	labelTask := j.task()
	curve := j.legacyCurve(labelTask)
	rule := j.legacyStopRule(spec, protocol.Oldest) // Ends is the same in all versions
	if j.Began > 0 && !j.Plan.FromScratch && !j.Served.IsZero() && len(curve) >= int(spec.Patience) &&
		len(curve) > 0 && !rule.Pooled {
		served := j.legacyEvaluations(j.trainingRounds()[0])[0].point(labelTask, j.Began)
		curve = append(slices.Repeat([]stopping.Point{served}, int(spec.Patience)), curve...)
	}
	return rule.Ends(labelTask, curve, j.Best.Worse)
}

// LegacyWinner returns the only model that a PublishRelease command may name before protocol 8. It
// returns false if no evaluation round has closed.
func (j *Job) LegacyWinner(spec *choirv1.JobSpec) (Contender, bool) {
	r, all := j.Contenders(spec)
	if r == nil {
		return Contender{}, false
	}
	last := all[0]
	if len(all) == 1 {
		return last, true
	}
	best := all[1]
	evaluations := j.legacyEvaluations(r)
	labelTask := j.task()
	bestPoint := evaluations[best.First].point(labelTask, best.Round)
	lastPoint := evaluations[last.First].point(labelTask, last.Round)
	if j.legacyStopRule(spec, r.Protocol).Replaces(labelTask, bestPoint, lastPoint) {
		return best, true
	}
	return last, true
}
