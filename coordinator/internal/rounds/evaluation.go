package rounds

import (
	"bytes"
	"context"
	"math"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/releasegate"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// publishedEvaluation returns evaluation i of a round's sum, in the form that may be published. If
// fewer than minCohort nodes had validation examples, the metrics are omitted, because they would
// reveal too much about individual nodes. In a private job, the metrics are always omitted.
func publishedEvaluation(sum *fedavg.Sum, i int, minCohort int64) *choirv1.EvaluationSum {
	out := &choirv1.EvaluationSum{}
	if sum.Evaluated[i] >= minCohort {
		out = evaluationSum(sum.Evaluated[i], sum.Evaluations[i])
	}
	out.Updates = uint64(sum.Count)
	return out
}

// publishedMetrics returns the means of the custom metrics that external trainers report. It omits
// any metric that fewer than minCohort nodes reported.
func publishedMetrics(sums []trainermetrics.Metric, minCohort int64) (means []*choirv1.Figure) {
	for _, m := range sums {
		if m.Nodes >= minCohort && len(means) < trainermetrics.MaxInUpdate {
			means = append(means, &choirv1.Figure{Key: m.Name, Millionths: m.Millionths()})
		}
	}
	return means
}

func evaluationSum(nodes int64, e model.Evaluation) *choirv1.EvaluationSum {
	return &choirv1.EvaluationSum{
		Nodes: uint64(nodes), Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
		Positives: e.Positives, Negatives: e.Negatives, Sums: e.Sums,
	}
}

func sumsOf(e *choirv1.EvaluationSum) model.Evaluation {
	return model.Evaluation{Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
		Positives: e.Positives, Negatives: e.Negatives, Sums: e.Sums}
}

// addMetrics computes an evaluation's metrics from its sums.
func addMetrics(labelTask task.Task, e *choirv1.EvaluationSum) {
	sums := sumsOf(e)
	e.Values = task.Values(labelTask, &sums)
	isPositive := func(count int64) bool { return count > 0 }
	if slices.ContainsFunc(e.Positives, isPositive) && slices.ContainsFunc(e.Negatives, isPositive) {
		e.AucMillionths = sums.AUCMillionths()
	}
}

// evaluatePublic uses public or synthetic rows to evaluate a job's release candidates. The
// candidates are the models of the last round and of the best round. The chosen model and its
// evaluations are recorded in cmd. The result also has the served model's score.
func (rs *Rounds) evaluatePublic(
	ctx context.Context, j *state.Job, p *ParsedJob, cmd *choirv1.PublishRelease,
) (measurements, error) {
	own, err := rs.candidates(ctx, j, p)
	if err != nil {
		return measurements{}, err
	}
	vs, err := rs.withRival(ctx, j, p, own)
	if err != nil {
		return measurements{}, err
	}
	measure, err := rs.publicEvaluator(ctx, j, p)
	if err != nil {
		return measurements{}, err
	}
	n, distances := len(p.variants()), p.Distances(len(vs))
	scores := map[state.Digest]releasegate.Score{}
	var full *gate.Recorder
	for i, v := range vs {
		m, err := rs.LoadModel(ctx, state.Digest(v.Blob))
		if err != nil {
			return measurements{}, err
		}
		if m.Schema == nil {
			return measurements{}, abandonf("variant %s has no schema", v.Name)
		}
		heard := gate.NewRecorder(m, m.Predictor())
		e, err := measure(m, heard)
		if err != nil {
			return measurements{}, abandon(err)
		}
		v.Evaluation = evaluationSum(0, e)
		if i%n == 0 {
			full = heard
			if v.Evaluation.Baseline, err = rs.publicBaseline(ctx, p, m, &e); err != nil {
				return measurements{}, err
			}
		} else if i < distances.Candidates() {
			v.Evaluation.DistancePpm = gate.DistanceBetween(full, heard).Millionths()
		}
		if v.Evaluation.MeanRatioPpm, err = rs.meanRatio(ctx, p, m); err != nil {
			return measurements{}, err
		}
		addMetrics(p.Task, v.Evaluation)
		scores[state.Digest(v.Blob)] = scoreOf(v.Evaluation)
	}
	if i := slices.IndexFunc(vs,
		func(v *choirv1.Variant) bool { return bytes.Equal(v.Blob, j.Served[:]) }); i >= 0 {
		cmd.Served = vs[i].Evaluation
	}
	last := own[:n]
	best := own[n:]
	cmd.Validation = p.spec.Validation
	cmd.Round = j.Trained
	cmd.Variants = last
	point := func(v *choirv1.Variant) stopping.Point { return scores[state.Digest(v.Blob)].Point(p.Task, 0) }
	if len(best) > 0 && jobspec.StopRule(p.spec).Better(p.Task, point(best[0]), point(last[0])) {
		cmd.Round, cmd.Variants = j.Best.Round, best
	}
	return measurements{scores: scores}, nil
}

// meanRatio measures whether a private model's predictions are too high or too low on average. It
// divides the mean prediction by the mean label of the job's public validation rows, and returns
// the ratio in millionths. It returns 0 if the ratio does not apply or is undefined.
func (rs *Rounds) meanRatio(ctx context.Context, p *ParsedJob, m *model.Model) (uint32, error) {
	if !p.Declared.Privacy.Protects() || p.Declared.Synthetic ||
		m.Schema.Digest() != p.Schema.Digest() {
		return 0, nil
	}
	_, rows, err := rs.validationRows(ctx, p)
	if err != nil {
		return 0, err
	}
	if !eval.HasMeanRatio(m.Schema) {
		return 0, nil
	}
	ratio, ok := eval.MeanRatioOfRows(m.Predictor().Predict, m.Network.Outputs(), m.Statistics,
		rows)
	if !ok {
		return 0, nil
	}
	return uint32(min(max(math.Round(ratio*1e6), 1), math.MaxUint32)), nil
}

// publicEvaluator returns a function that evaluates a model, given the model and its predictor. The
// function uses the job's public validation rows, or synthetic rows if the job has none.
func (rs *Rounds) publicEvaluator(
	ctx context.Context, j *state.Job, p *ParsedJob,
) (func(*model.Model, task.Predictor) (model.Evaluation, error), error) {
	if p.Declared.Synthetic {
		float, err := rs.LoadModel(ctx, j.Model)
		if err != nil {
			return nil, err
		}
		x, y := syntheticExamples(float, seeds.Derive("choir/gates/v1", p.spec.Seed, j.Name, j.Trained))
		return func(m *model.Model, predictor task.Predictor) (model.Evaluation, error) {
			t, err := task.OfModel(m)
			if err != nil {
				return model.Evaluation{}, err
			}
			x, y := x, y
			// If the two models encode their inputs differently, m is a distilled student. A
			// student expects standardised inputs, so standardise the synthetic rows.
			if m.Schema.Inputs() != float.Schema.Inputs() {
				if _, x, y, err = float.Statistics.Standardised(x, y); err != nil {
					return model.Evaluation{}, err
				}
			}
			return task.Evaluate(t, predictor, m.Network.Outputs(), x, y), nil
		}, nil
	}
	schema, rows, err := rs.validationRows(ctx, p)
	if err != nil {
		return nil, err
	}
	return func(m *model.Model, predictor task.Predictor) (e model.Evaluation, _ error) {
		owned := schemas.NewHoldings(schema, rows)
		if m.Schema.Digest() == p.Schema.Digest() && m.Problem() != schemas.Totals {
			t, err := task.OfModel(m)
			if err != nil {
				return e, err
			}
			return task.EvaluateByBatch(t, predictor, m.Network.Outputs(), m.Statistics, rows,
				owned.Before(rows)...), nil
		}
		// m is a forecast that must be mixed, or the served model with an older schema. To make it
		// comparable with the job's new model, evaluate it with that model's schema and statistics.
		own, err := rs.LoadModel(ctx, j.Model)
		if err != nil {
			return e, err
		}
		loss, err := review.NewLossAs(m, predictor, own.Statistics)
		if err == nil {
			loss.Evaluate(nil, rows, owned.Before(rows), &e)
		}
		return e, err
	}, nil
}
