package state

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sort"

	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Best describes the best model that a job's training rounds have produced so far. Nodes evaluate a
// round's model at the start of the next round, so its metrics are known one round late. The model
// from the last training round is therefore never recorded here.
type Best struct {
	Round uint64 // training round that produced the model
	Model Digest
	// Evaluation and Rarest are set only by rounds before protocol 8. Rarest is the number of
	// evaluated examples in the less frequent class, in a job with min_gain.
	Evaluation Evaluation
	Worse      uint32 // number of consecutive rounds that have failed to improve on this model
	Rarest     int64  `json:",omitempty"`
	// Since is the last round before a job with min_gain was continued or retrained. Early stopping
	// ignores that round and all earlier ones.
	Since uint64 `json:",omitempty"`

	// Sets holds the model's loss on each fixed set, keyed by the name of the set's first node. It
	// is nil for jobs without fixed sets.
	Sets map[string]stopping.SetLoss `json:",omitempty"`

	// Point holds the figures by which the model was chosen. It may be zero; use Job.BestPoint.
	Point stopping.Point `json:"Pool,omitzero"`
}

// SetLosses returns the loss on each fixed set of a round, keyed by the set's first node. It returns
// nil if there are no sets.
func (r *Round) SetLosses(sets []*choirv1.SetEvaluation) map[string]stopping.SetLoss {
	if len(sets) == 0 {
		return nil
	}
	losses := map[string]stopping.SetLoss{}
	for _, s := range sets {
		first := r.Masks.Groups[s.Group-1].Names(s.Members)[0]
		losses[first] = stopping.SetLoss{Examples: s.Examples, Loss: s.Loss}
	}
	return losses
}

// trainingRounds returns the training rounds that have closed since the job last started training.
func (j *Job) trainingRounds() []*Round {
	from := sort.Search(len(j.Rounds), func(i int) bool { return j.Rounds[i].Number > j.Best.Since })
	return slices.DeleteFunc(slices.Clone(j.Rounds[from:]),
		func(r *Round) bool { return !r.isClosedTraining() })
}

func (r *Round) isClosedTraining() bool {
	return r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.Phase == PhaseClosed
}

// restartCurve makes early stopping disregard the job's past rounds. It is called when a job
// resumes training, so that an earlier plateau does not stop the job again immediately.
func (j *Job) restartCurve(spec *choirv1.JobSpec) {
	if spec.MinGainPpm > 0 {
		j.Best.Since = j.Trained
	}
}

// ComparesRounds reports whether a job tracks its best round, either for early stopping or to
// release that round's model.
func ComparesRounds(spec *choirv1.JobSpec) bool {
	return spec.Patience > 0 || jobspec.ReleasesBest(spec)
}

// MayBeBest reports whether the model that training round r evaluates may become the job's best.
// A run's first round evaluates the starting model, which the run did not produce. Apply depends on
// it, so a change needs a protocol feature.
func (j *Job) MayBeBest(spec *choirv1.JobSpec, r *Round) bool {
	return ComparesRounds(spec) && j.Trained > j.Began && r.Model != j.Served && r.Model != j.From
}

// recordTraining records the leader's decision in the training round r that is closing.
func (j *Job) recordTraining(spec *choirv1.JobSpec, r *Round, c *choirv1.CloseRound) error {
	d := c.Decision
	if d == nil {
		return nil
	}
	metrics := len(j.task().Figures())
	if j.Declared().Devices {
		metrics = 1 // a pool of rounds has only the primary metric
	}
	switch {
	case r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || !protocol.LeaderDecisions.In(r.Protocol):
		return fmt.Errorf("%w: round %d cannot close with a decision", ErrFormat, r.Number)
	case (d.Best || d.Worse) && (!j.MayBeBest(spec, r) || j.evaluatingNodes(r, 0) == 0):
		return fmt.Errorf("%w: round %d has evaluated no model that could be the job's best",
			ErrFormat, r.Number)
	case d.Best && d.Worse || (d.Point != nil) != (d.Best && !j.decidesByEstimates(r)):
		return fmt.Errorf("%w: the decision of round %d is inconsistent", ErrFormat, r.Number)
	case d.Point != nil && (d.Point.Rows < 1 || len(d.Point.Values) != metrics):
		return fmt.Errorf("%w: the best model of round %d lacks figures", ErrFormat, r.Number)
	case d.Reason != "" && (spec.Patience == 0 || r.Number >= spec.Rounds):
		return fmt.Errorf("%w: job %s cannot stop early after round %d", ErrFormat, j.Name, r.Number)
	}
	if d.Worse {
		j.Best.Worse++
	}
	if d.Best {
		j.Best = Best{Round: j.Trained, Model: r.Model, Since: j.Best.Since, Sets: r.SetLosses(c.Sets)}
	}
	if p := d.Point; p != nil {
		j.Best.Point = stopping.Point{Round: j.Trained, Nodes: p.Nodes, Examples: p.Rows,
			Values: p.Values, Loss: p.Loss, Rarest: p.RareRows}
	}
	if d.Reason == "" {
		return nil
	}
	r.Stop = reasonpb.Of(d)
	return checkReason(d)
}

// stopEarly is called when round r closes. It makes r the job's last training round if the leader
// has decided so, or if too few nodes have budget left. To do so, it lowers spec.Rounds, so other
// code needs no special case for early stopping.
func (t *transition) stopEarly(j *Job, spec *choirv1.JobSpec, r *Round) error {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || spec.Patience == 0 || r.Number >= spec.Rounds {
		return nil
	}
	if !j.plateauedIn(spec, r) && !t.outOfRounds(spec) {
		return nil
	}
	spec.Rounds = r.Number
	j.Early = r.Number
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: actionEarlyStop, Spec: sha256.Sum256(j.Spec)})
	return nil
}

// plateauedIn reports whether the models had stopped improving in r, the last closed training round.
func (j *Job) plateauedIn(spec *choirv1.JobSpec, r *Round) bool {
	if !protocol.LeaderDecisions.In(r.Protocol) {
		return j.legacyPlateaued(spec)
	}
	return r.Stop != nil
}

// outOfRounds reports whether a job should stop early because too many nodes have reached their
// limit on rounds (budget_rounds). It returns false unless the job sets min_gain. A job with
// min_gain is allowed to finish in fewer rounds than configured, so stopping it is not a failure.
func (s *State) outOfRounds(spec *choirv1.JobSpec) bool {
	if spec.MinGainPpm == 0 || spec.BudgetRounds == 0 {
		return false
	}
	able := uint32(0)
	for _, n := range s.Nodes {
		if left, _ := n.Budget(spec, choirv1.RoundKind_ROUND_KIND_TRAIN); left && n.May(spec) {
			able++
		}
	}
	return able < spec.MinimumCohort
}

// actionEarlyStop is the action in the audit record of a job that stopped training early.
const actionEarlyStop = "early"
