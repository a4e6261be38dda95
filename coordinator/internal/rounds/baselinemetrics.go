package rounds

import (
	"context"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// planBaselines decides whether an evaluation round asks nodes for scorecards, and for the counts
// of the pooled baseline. Both travel with the review, and so are masked like it.
func (rs *Rounds) planBaselines(plan *choirv1.OpenRound) {
	s := rs.Replica.State()
	j := s.Jobs[plan.Key.Job]
	if j == nil || len(plan.Reviewed) == 0 {
		return
	}
	p, err := rs.ParsedJob(j)
	if err == nil && p.Schema.Problem() == schemas.Texts {
		untuned := jobspec.Untuned(p.spec)
		plan.BaselineCounts = untuned != nil && s.RecallOf(state.Digest(untuned)) == nil
		return
	}
	plan.Scorecards = j.Declared().AllowsScorecards()
	plan.BaselineCounts = err == nil && baseline.Len(p.Schema) > 0 && !p.Declared.Family.UsesLog
}

// addBaselines records the baseline's metrics in the evaluation of each float32 candidate.
func (rs *Rounds) addBaselines(
	j *state.Job, r *state.Round, sum *fedavg.Sum, to []*choirv1.EvaluationSum,
) error {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	var counts []int64
	if r.BaselineCounts {
		counts = sum.Scalars[len(sum.Scalars)-baseline.Len(p.Schema):]
	}
	for i := 0; i < len(to); i += len(p.variants()) {
		// If an evaluation is withheld, its baseline must be withheld too.
		if to[i].Examples == 0 {
			continue
		}
		b := baseline.Measure(p.Schema, &sum.Evaluations[i], counts)
		if k := slices.Index(r.Reviewed, uint32(i)); k >= 0 && r.Scorecards {
			at := len(sum.Scalars) - len(counts) - (len(r.Reviewed)-k)*baseline.CardLen(p.Schema)
			b = b.WithCard(p.Schema, sum.Scalars[at:], counts, to[i].Examples, p.Declared.LeastEvaluated)
		}
		to[i].Baseline = b.Message()
	}
	return nil
}

// publicBaseline returns the baseline's metrics on a job's public validation rows, or nil if they
// are unknown. e is the evaluation of m on these rows.
func (rs *Rounds) publicBaseline(
	ctx context.Context, p *ParsedJob, m *model.Model, e *model.Evaluation,
) (*choirv1.BaselineMetrics, error) {
	if p.Declared.Synthetic || m.Schema.Digest() != p.Schema.Digest() {
		return nil, nil
	}
	if baseline.Len(p.Schema) == 0 {
		return baseline.Measure(p.Schema, e, nil).Message(), nil
	}
	schema, rows, err := rs.validationRows(ctx, p)
	if err != nil {
		return nil, err
	}
	t, err := task.OfModel(m)
	if err != nil {
		return nil, abandon(err)
	}
	counter := baseline.NewCounter(t, m.Statistics)
	counter.Add(rows, schemas.NewHoldings(schema, rows).Before(rows))
	return baseline.Measure(p.Schema, e, counter.Scalars()).Message(), nil
}
