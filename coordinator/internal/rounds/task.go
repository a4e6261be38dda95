package rounds

import (
	"choir.example/internal/job/tablespec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// TaskOf returns the fields of a round's task that are the same for all nodes and do not change
// over time.
func TaskOf(s *state.State, j *state.Job, r *state.Round) *choirv1.Task {
	t := &choirv1.Task{Key: r.Key(j.Name), Kind: r.Kind, Plan: r.Plan[:], Job: j.MustSpec(),
		Seed: r.Seed, Cluster: s.Cluster, Steps: r.Steps, Day: r.Day, Began: j.Began,
		TrainWindow: j.Plan.Train.Message(), JudgeWindow: j.Plan.Validation.Message()}
	if start := r.Start(); !start.IsZero() {
		t.Model, t.Shadowed = start[:], !r.Shadow.IsZero()
	}
	if t.Job.EveryMs > 0 {
		t.Terms = j.Revision()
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
	t.Reviewed, t.AgainstServed, t.BaselineCounts = r.Reviewed, r.AgainstServed, r.BaselineCounts
	t.Scorecards = r.Scorecards
	t.NodeProtocol = r.NodeProtocol
	if !r.Tiles.IsZero() {
		t.TilesId = r.Tiles[:]
	}
	t.Backtest = j.IsBacktesting()
	t.Restarts = j.Restarts
	t.Statuses = tablespec.StatusesOf(j.TableSettings)
	for _, d := range r.Candidates {
		t.Candidates = append(t.Candidates, d[:])
	}
	return t
}

// IsGrouped reports whether a round uses secure aggregation and has already committed which nodes
// form each group.
func IsGrouped(r *state.Round) bool { return r.Masks != nil && r.Masks.Step > stepKeys }

// IsPreparing reports whether a round is masked and does not accept updates yet.
func IsPreparing(r *state.Round) bool {
	return r != nil && r.Masks != nil && !r.Over() && r.Masks.Step < stepInput
}

// KeepsUpdate reports whether a finished round used a node's update in its result. Call it only for
// an update that the round accepted. Such an update goes unused if the round was abandoned, or if
// the sum of the node's group could not be unmasked.
//
// The state does not keep the node lists of old masked rounds. For such a round, KeepsUpdate
// returns true only if every accepted update was used.
func KeepsUpdate(r *state.Round, node string) bool {
	if r.Masks != nil && r.Accepted != nil {
		return r.Counts(node)
	}
	t := r.Masks.Totals()
	return r.Phase == state.PhaseClosed && t.Counted == t.Survivors
}

// Blobs lists a round's temporary blobs, such as its batches of updates and its secret shares. The
// round no longer needs them once it has ended.
func Blobs(r *state.Round) []state.Digest {
	ids := append([]state.Digest{r.Strategy, r.Shadow, r.Tiles}, r.Candidates...)
	for _, b := range r.Batches {
		ids = append(ids, b.ID)
	}
	if m := r.Masks; m != nil {
		ids = append(ids, m.Keys, m.Shares, m.Confirmations, m.Ahead)
	}
	return ids
}
