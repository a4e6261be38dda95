package rounds

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/releasegate"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// scores holds the evaluations behind a release, by model file.
type scores map[state.Digest]releasegate.Served

// nodeScores returns the scores of a job's evaluation round. `recent` holds the rows on which the served
// release was trained.
func nodeScores(j *state.Job, p *ParsedJob, recent review.Window) scores {
	spec := j.MustSpec()
	r := j.Closed(spec.Rounds + 1)
	winner, reviewed := j.WinnerReview(spec)
	all := scores{}
	for i, e := range j.Deciding(r) {
		sums := model.Evaluation{Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
			Positives: e.Positives, Negatives: e.Negatives, Sums: e.Sums}
		score := releasegate.Served{Score: releasegate.Score{Evaluation: sums,
			Values: e.Figures(p.Task), Baseline: e.Baseline, IsEstimate: e.IsEstimate()}}
		if reviewed && r.AgainstServed && i == len(r.Evaluation)-1 {
			score.Gain = winner.Gain
		}
		if k := slices.Index(r.Reviewed, uint32(i)); j.Review != nil && k >= 0 {
			score.Recent = j.Review.Models[k].Within(recent)
		}
		all[r.Candidates[i]] = score
	}
	return all
}

// publicScores returns the scores of variants that were evaluated on public rows.
func publicScores(p *ParsedJob, variants []*choirv1.Variant) scores {
	all := scores{}
	for _, v := range variants {
		e := v.Evaluation
		sums := model.Evaluation{Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
			Positives: e.Positives, Negatives: e.Negatives, Sums: e.Sums}
		all[state.Digest(v.Blob)] = releasegate.Served{Score: releasegate.Score{Evaluation: sums,
			Values: task.Values(p.Task, &sums), Baseline: baseline.MetricsOf(e.Baseline)}}
	}
	return all
}

// passGate decides whether the model of a PublishRelease command is held.
func (rs *Rounds) passGate(
	ctx context.Context, p *ParsedJob, cmd *choirv1.PublishRelease, all scores,
) error {
	s := rs.Replica.State()
	r, err := rs.rivalOf(ctx, s, p)
	if err != nil {
		return err
	}
	own := all[state.Digest(cmd.Variants[0].Blob)].Score
	own.Log = scorecard.LogOfKind(jobspec.TaskKind(p.spec))
	own.Mixed = p.Schema.Problem() == schemas.Totals
	served, evaluated := all[r.blob()]
	served.Version = r.Version
	var why *reasons.Reason
	switch {
	case r.absent && p.Declared.Synthetic: // synthetic rows say nothing about a model's quality
	case r.absent:
		why = releasegate.Check(p.Task, own, nil)
	case evaluated && !p.Declared.Synthetic:
		why = cmp.Or(releasegate.Check(p.Task, own, &served),
			whyNotOnRecentRows(s.Jobs[cmd.Job], r.Release))
	case r.incomparable != "":
		why = reasons.New(reasons.NotCompared, r.Version, r.incomparable)
	default:
		why = reasons.New(reasons.NotCompared, r.Version, "it appeared after the evaluation had begun")
	}
	cmd.Gate = &choirv1.GateDecision{Newest: r.Version}
	cmd.Gate.Reason, cmd.Gate.Cause = reasonpb.Encode(why.Shorten(state.MaxReason / 4))
	return nil
}

// whyNotOnRecentRows holds the model of a masked network that would replace another job's release
// of recent rows, if no fixed set has compared the two on those rows.
func whyNotOnRecentRows(j *state.Job, served state.Release) *reasons.Reason {
	if !j.Declared().Differences || !j.Declared().NodesEvaluate || j.Review != nil ||
		served.Job == j.Name || served.Train.All() || !j.Plan.Validation.All() {
		return nil
	}
	return reasons.New(reasons.NotCompared, served.Version,
		"it was trained on recent rows only, and a comparison on those needs a complete fixed set")
}

// withRival appends the served model to a job's candidates, unless it is among them or is not to be
// compared.
func (rs *Rounds) withRival(
	ctx context.Context, j *state.Job, p *ParsedJob, own []*choirv1.Variant,
) ([]*choirv1.Variant, error) {
	served := j.Served
	s := rs.Replica.State()
	if served.IsZero() && !j.IsBacktesting() {
		r, err := rs.rivalOf(ctx, s, p)
		if err != nil {
			return nil, err
		}
		if !r.absent && r.incomparable == "" {
			served = r.blob()
		}
	}
	if served.IsZero() ||
		slices.ContainsFunc(own, func(v *choirv1.Variant) bool { return state.Digest(v.Blob) == served }) {
		return own, nil
	}
	return append(own, &choirv1.Variant{Name: state.VariantFloat32, Blob: served[:]}), nil
}

// facesRival reports whether the release gate applies to a job whose model already has a release.
func facesRival(s *state.State, spec *choirv1.JobSpec) bool {
	_, serves := s.Newest(spec.Model)
	return serves && !jobspec.IsQuery(spec) && jobspec.Publishes(spec)
}

// AnnounceGate returns what an operator should know about the release gate before a new job trains,
// or "".
func (rs *Rounds) AnnounceGate(ctx context.Context, spec *choirv1.JobSpec) (string, error) {
	s := rs.Replica.State()
	if !facesRival(s, spec) {
		return "", nil
	}
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return "", err
	}
	r, err := rs.rivalOf(ctx, s, p)
	switch {
	case r.late != "":
		return fmt.Sprintf("release %d of %s reads %s, which the job does not know at prediction time, so "+
			"the job's model replaces it without a comparison", r.Version, r.Model, r.late), err
	case r.incomparable != "":
		return fmt.Sprintf("the job's model will be held until you release it, because it cannot be "+
			"compared with release %d of %s: %s", r.Version, r.Model, r.incomparable), err
	case r.ignored != "":
		return fmt.Sprintf("release %d of %s reads %s, which the job ignores. If that column is known only "+
			"afterwards, recall the release, or it may beat the job's model", r.Version, r.Model, r.ignored), err
	}
	return "", err
}
