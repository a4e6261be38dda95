package rounds

import (
	"cmp"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/releasegate"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// measurements holds the results from which a job's release is decided.
type measurements struct {
	scores map[state.Digest]releasegate.Score // by model file
	// review compares the chosen model with the served one, if nodes have done so.
	review review.Model
	// hidesFigures is releasegate.Evidence.HidesFigures.
	hidesFigures bool
}

// chooseWinner returns the model that a job proposes for release after its evaluation round: the best
// earlier round's if it has beaten the last round's there, and otherwise the last round's.
func chooseWinner(j *state.Job, spec *choirv1.JobSpec) state.Contender {
	r, all := j.Contenders(spec)
	last := all[0]
	if len(all) == 1 {
		return last
	}
	best := all[1]
	scores := j.Scores(r)
	labelTask := jobspec.Task(spec)
	bestPoint := scores[best.First].Point(labelTask, best.Round)
	lastPoint := scores[last.First].Point(labelTask, last.Round)
	if j.StopRule(spec).Replaces(labelTask, bestPoint, lastPoint) {
		return best
	}
	return last
}

// nodeMeasurements returns the results of a job's evaluation round.
func nodeMeasurements(s *state.State, j *state.Job, winner state.Contender) measurements {
	spec := j.MustSpec()
	r := j.Closed(spec.Rounds + 1)
	// A run that is evaluated on recent rows needs no second comparison on those.
	var recent review.Window
	if j.Plan.Validation.All() {
		served, _ := s.Newest(spec.Model)
		recent = served.Train
	}
	scores := map[state.Digest]releasegate.Score{}
	for i, score := range j.Scores(r) {
		if k := slices.Index(r.Reviewed, uint32(i)); j.Review != nil && k >= 0 {
			score.Recent = j.Review.Models[k].Within(recent)
		}
		scores[r.Candidates[i]] = score
	}
	m := measurements{scores: scores, review: j.Comparison(spec, winner)}
	// An estimate covers all nodes of the round, and an evaluation only those in complete fixed sets.
	for i, e := range r.Estimates {
		m.hidesFigures = m.hidesFigures || e.Nodes != r.Evaluation[i].Nodes
	}
	return m
}

// scoreOf returns the score of an evaluation whose metrics addMetrics has set.
func scoreOf(e *choirv1.EvaluationSum) releasegate.Score {
	score := releasegate.ScoreOf(int64(e.Nodes), sumsOf(e), e.Values)
	score.Distance = e.DistancePpm
	score.Baseline = baseline.MetricsOf(e.Baseline)
	return score
}

// gatherEvidence returns all that is known about the model with the given variants.
func gatherEvidence(
	j *state.Job, p *ParsedJob, variants []*choirv1.Variant, m measurements, r rival,
) (releasegate.Evidence, error) {
	spec := j.MustSpec()
	e := releasegate.Evidence{
		Task:              p.Task,
		ChecksPredictions: spec.GateAnswers,
		Review:            m.review,
		IsSynthetic:       p.Declared.Synthetic,
		HidesFigures:      m.hidesFigures,
		Log:               scorecard.LogOfKind(jobspec.TaskKind(spec)),
		IsMixed:           p.Schema.Problem() == schemas.Totals,
	}
	if p.Declared.NodesEvaluate {
		e.MinNodes = spec.MinimumCohort
	}
	for _, v := range variants {
		gate, err := state.Gate(spec, v.Name)
		if err != nil {
			return e, err
		}
		e.Variants = append(e.Variants,
			releasegate.Variant{Name: v.Name, Gate: gate, Score: m.scores[state.Digest(v.Blob)]})
	}
	if spec.EveryMs > 0 && !j.Served.IsZero() {
		e.Run = &releasegate.Run{Served: m.scores[j.Served], Margin: j.Plan.Margin, IsTrial: j.Plan.Trial}
	}
	if r.absent {
		return e, nil
	}

	score, evaluated := m.scores[r.blob()]
	e.Rival = &releasegate.Rival{Version: r.Version, Score: score}
	if !evaluated || p.Declared.Synthetic {
		e.Rival.Incomparable = cmp.Or(r.incomparable, "it appeared after the evaluation had begun")
	}
	// Only a review has losses by the age of the rows, and a masked network may end without one.
	lacksReview := p.Declared.Differences && p.Declared.NodesEvaluate && j.Review == nil
	e.Rival.NeedsRecentRows = lacksReview && r.Job != j.Name && !r.Train.All() && j.Plan.Validation.All()
	return e, nil
}
