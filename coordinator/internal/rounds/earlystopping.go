package rounds

import (
	"context"
	"slices"

	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// addDecision completes the command that closes round r. It computes the metrics of the round's
// evaluations and, in a training round, decides which round is best and whether training stops.
func (rs *Rounds) addDecision(ctx context.Context, r *state.Round, cmd *choirv1.Command) error {
	c := cmd.GetCloseRound()
	s := rs.Replica.State()
	j := s.Jobs[c.Key.Job]
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	for _, e := range c.Evaluations {
		addMetrics(p.Task, e)
	}
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || !state.ComparesRounds(p.spec) {
		return nil
	}
	// The learning curve must include this round, so close it in a copy of the state.
	next, err := rs.Proposer.Preview(ctx, s, cmd)
	if err != nil {
		return err
	}
	c.Decision = decideTraining(j, next.Jobs[j.Name], c)
	return nil
}

// decideTraining compares the model that a training round has evaluated with the best one so far, and
// decides whether training stops. j and `closed` are the job before and after the command c.
func decideTraining(j, closed *state.Job, c *choirv1.CloseRound) *choirv1.TrainingDecision {
	spec := j.MustSpec()
	labelTask := jobspec.Task(spec)
	rule := j.StopRule(spec)
	r := closed.Current()
	start, curve := closed.Curve()

	score := closed.Scores(r)[0]
	if !score.IsEstimate && score.Rows > 0 {
		score = scoreOf(c.Evaluations[0]) // the state has dropped the histograms
	}
	latest := score.Point(labelTask, j.Trained)
	latest.Sets = r.SetLosses(c.Sets)

	// There is nothing to compare if too few nodes have evaluated the model, or if their trainers gave
	// no metric. Devices compare only complete pools of rounds.
	compares := j.MayBeBest(spec, r) && score.Rows > 0 && !score.LacksMetrics(labelTask)
	if compares && rule.Pooled {
		isEarlier := func(p stopping.Point) bool { return p.Round <= j.Began }
		latest, compares = rule.Latest(slices.DeleteFunc(slices.Clone(curve), isEarlier))
	}
	d := &choirv1.TrainingDecision{}
	worse := j.Best.Worse
	if compares {
		switch better, comparable := rule.Compare(labelTask, latest, j.BestPoint()); {
		case comparable && better:
			d.Best = true
			worse = 0
		case comparable:
			d.Worse = true
			worse++
		}
	}
	if d.Best && !score.IsEstimate {
		d.Point = &choirv1.TrainingPoint{Nodes: latest.Nodes, Rows: latest.Examples,
			RareRows: latest.Rarest, Values: latest.Values, Loss: latest.Loss}
	}

	// A run that continues the served model gets copies of that model's score as its first points. It
	// can then stop after `patience` rounds without a gain, instead of twice as many. Devices evaluate
	// the served model on too few rows for that.
	patience := int(spec.Patience)
	continuesServed := j.Began > 0 && !j.Plan.FromScratch && !j.Served.IsZero()
	if continuesServed && len(curve) >= patience && !rule.Pooled {
		curve = append(slices.Repeat([]stopping.Point{start}, patience), curve...)
	}
	if r.Number < spec.Rounds && rule.Ends(labelTask, curve, worse) {
		d.Reason, d.Cause = reasonpb.Encode(rule.WhyEnded(r.Number))
	}
	return d
}
