package rounds

import (
	"context"
	"math"
	"slices"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Before protocol.TrainerEvaluations, a node sends 0 for a loss that its trainer lacks, and caps
// the loss at 64, without a mark. A sum does not show whether that happened, so it has no loss if
// it includes such a node. The node stays in the sum, because a second sum over the rest of its
// fixed set would reveal its evaluation.

// admitsUnmarked reports whether such nodes may evaluate a job on their trainers' own data.
func admitsUnmarked(s *state.State, j *state.Job) bool {
	spec := j.MustSpec()
	return len(spec.Schema) == 0 && j.Declared().Family.Has(capability.Trainer) &&
		protocol.TrainerEvaluations.In(s.Speaks()) && !protocol.TrainerEvaluations.In(spec.Protocol)
}

// unmarkedEvaluators returns the invited nodes that may send a false loss. It includes those of
// unknown version.
func (rs *Rounds) unmarkedEvaluators(ctx context.Context, job string, r *state.Round) []string {
	s := rs.Replica.State()
	if !admitsUnmarked(s, s.Jobs[job]) {
		return nil
	}
	all := rs.presence.Survey(ctx, s, job, presence.Retention)
	// whyWithoutLoss cannot name these nodes, because their versions are known by then.
	unknown := slices.DeleteFunc(slices.Clone(r.Cohort),
		func(node string) bool { return all[node].Protocol != 0 })
	if len(unknown) > 0 {
		rs.Config.Log.Warn("the round may have no loss, because the version of some nodes is unknown "+
			"after a change of leader", "job", job, "round", r.Number, "nodes", firstNames(unknown))
	}
	return slices.DeleteFunc(slices.Clone(r.Cohort),
		func(node string) bool { return protocol.TrainerEvaluations.In(all[node].Protocol) })
}

// omitUnmarkedLoss removes the loss from a round's evaluations if one of the given nodes has sent
// an update.
func omitUnmarkedLoss(
	j *state.Job, r *state.Round, unmarked []string, sums []*choirv1.EvaluationSum,
) {
	r = j.Find(r.Number, r.Attempt)
	if r == nil || !slices.ContainsFunc(unmarked, func(n string) bool { return accepted(r, n) }) {
		return
	}
	labelTask := jobspec.Task(j.MustSpec())
	for _, sum := range sums {
		e := model.Evaluation{Examples: sum.Examples, Correct: sum.Correct, Sums: sum.Sums}
		correct := int(e.Correct)
		// Such nodes also send 0 if their trainers do not count correct predictions.
		if correct == 0 || task.Primary(labelTask, task.Values(labelTask, &e)) > 0 {
			correct = -1
		}
		e = task.Reported(int(e.Examples), correct, math.NaN())
		sum.Correct = e.Correct
		sum.Loss = e.Loss
		sum.Sums = e.Sums
	}
}

// whyWithoutLoss names such nodes if a job's last evaluation includes them and has no loss. It
// returns "" otherwise.
func whyWithoutLoss(s *state.State, j *state.Job, all presence.Statuses) string {
	if !admitsUnmarked(s, j) {
		return ""
	}
	labelTask := jobspec.Task(j.MustSpec())
	for _, r := range slices.Backward(j.Rounds) {
		if len(r.Evaluation) == 0 || r.Evaluation[0].Examples == 0 {
			continue
		}
		nodes := slices.DeleteFunc(slices.Clone(r.Cohort), func(node string) bool {
			speaks := all[node].Protocol
			return !accepted(r, node) || speaks == 0 || protocol.TrainerEvaluations.In(speaks)
		})
		if len(nodes) == 0 || !task.LacksLoss(labelTask, r.Evaluation[0].Figures(labelTask)) {
			return ""
		}
		return "the loss is omitted, because an older version of choir may report a false one; " +
			"upgrade choir on " + firstNames(nodes)
	}
	return ""
}

// WithoutLoss returns the result of whyWithoutLoss as a note for the job's status.
func WithoutLoss(s *state.State, j *state.Job, all presence.Statuses) []advice.Text {
	if why := whyWithoutLoss(s, j, all); why != "" {
		return advice.Prose(why)
	}
	return nil
}

// explainMissingLoss returns the release gate's reason. If the gate could not compare a model with
// the served release because of such nodes, the result names them.
func (rs *Rounds) explainMissingLoss(
	ctx context.Context, s *state.State, j *state.Job, served uint64, why *reasons.Reason,
) *reasons.Reason {
	if !why.Is(reasons.NotCompared) || !admitsUnmarked(s, j) {
		return why
	}
	cause := whyWithoutLoss(s, j, rs.presence.Survey(ctx, s, j.Name, presence.Retention))
	if cause == "" {
		return why
	}
	return reasons.New(reasons.NotCompared, served, cause)
}
