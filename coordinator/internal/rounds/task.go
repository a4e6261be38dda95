package rounds

import (
	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// TaskOf returns the fields of a round's task that are the same for all nodes and do not change
// over time.
func TaskOf(s *state.State, j *state.Job, r *state.Round) *choirv1.Task {
	t := &choirv1.Task{Key: r.Key(j.Name), Kind: r.Kind, Plan: r.Plan[:], Job: j.MustSpec(),
		Seed: r.Seed, Cluster: s.Cluster, Steps: r.Steps, Day: r.Day, Began: j.Began,
		TrainWindow: j.Plan.Train.Message(), JudgeWindow: j.Plan.Judge.Message()}
	if start := r.Start(); !start.IsZero() {
		t.Model, t.Shadowed = start[:], !r.Shadow.IsZero()
	}
	if t.Job.EveryMs > 0 {
		t.Terms = j.Terms[:]
	}
	if r.Masks != nil {
		t.Grouping = r.Masks.Grouping
	}
	if !j.Statistics.IsZero() {
		t.Statistics = j.Statistics[:]
	}
	if !r.Strategy.IsZero() {
		t.StrategyState = r.Strategy[:]
	}
	t.Reviewed, t.AgainstServed = r.Reviewed, r.AgainstServed
	for _, d := range r.Candidates {
		t.Candidates = append(t.Candidates, d[:])
	}
	return t
}

// IsGrouped reports whether a round is masked and its groups have been committed.
func IsGrouped(r *state.Round) bool { return r.Masks != nil && r.Masks.Step > stepKeys }

// IsPreparing reports whether a round is masked and does not accept updates yet.
func IsPreparing(r *state.Round) bool {
	return r != nil && r.Masks != nil && !r.Over() && r.Masks.Step < stepInput
}

// KeepsUpdate reports whether a finished round's result includes a node's update, assuming that the
// round accepted one. If the per-node details of a masked round have been pruned, it returns true
// only if the round included all accepted updates.
func KeepsUpdate(r *state.Round, node string) bool {
	if r.Masks != nil && r.Accepted != nil {
		return r.Counts(node)
	}
	t := r.Masks.Totals()
	return r.Phase == state.PhaseClosed && t.Counted == t.Survivors
}

// Blobs lists the blobs that a round needs only until it is over.
func Blobs(r *state.Round) []state.Digest {
	ids := append([]state.Digest{r.Strategy, r.Shadow}, r.Candidates...)
	for _, b := range r.Batches {
		ids = append(ids, b.ID)
	}
	if m := r.Masks; m != nil {
		ids = append(ids, m.Keys, m.Shares, m.Confirmations, m.Ahead)
	}
	return ids
}
