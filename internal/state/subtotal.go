package state

import (
	"fmt"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// The few devices that are online together hold too few rows for statistics or an evaluation. A
// masked job therefore attempts such a round until the attempts' sums add up to enough. All but the
// last of these attempts close without a result, so nothing is published about a single group.

// subtotal is the total of the attempts that a round has closed so far.
type subtotal struct {
	Sum        Digest   // blob of the encoded fedavg.Sum
	Updates    uint32   // number of updates in Sum
	Rows       uint64   // number of validation rows in Sum
	Candidates []Digest `json:",omitempty"`
	HasRival   bool     `json:",omitempty"` // see Round.HasRival
	// The total is valid only for this round, and while the job has these terms and this served model.
	Round         uint64
	Terms, Served Digest
}

// SubtotalOf returns the total to which the next attempt at a round adds its sum. It may be zero.
func (j *Job) SubtotalOf(round uint64) subtotal {
	if s := j.Subtotal; s.Round == round && s.Terms == j.Terms && s.Served == j.Served {
		return s
	}
	return subtotal{}
}

// isPartial reports whether the attempt closed without a result, and added its sum to a subtotal.
func (r *Round) isPartial() bool { return r.Masks != nil && r.Masks.Partial }

// lacksResult reports whether the attempt has ended without completing its round.
func (r *Round) lacksResult() bool { return r.Phase == PhaseAbandoned || r.isPartial() }

// resumeSubtotal checks that a new attempt evaluates the same models as the round's earlier ones.
func (j *Job) resumeSubtotal(r *Round) error {
	j.Subtotal = j.SubtotalOf(r.Number)
	if j.Subtotal.Updates > 0 && !slices.Equal(r.Candidates, j.Subtotal.Candidates) {
		return fmt.Errorf("open round %d of job %s: earlier attempts evaluated other models: %w",
			r.Number, j.Name, ErrStale)
	}
	return nil
}

// addSum either stores the subtotal of a closing attempt, or checks that its total is complete.
func (t *transition) addSum(
	j *Job, spec *choirv1.JobSpec, r *Round, c *choirv1.CloseRound,
) error {
	sum, err := optionalDigest("subtotal", c.Subtotal)
	adds, partial := j.Declared().UsesRowsOnce(r.Kind), !sum.IsZero()
	evaluated := slices.ContainsFunc(r.Evaluation, func(e Evaluation) bool { return e.Examples > 0 })
	switch {
	case err != nil || !adds && !partial:
		return err
	case !adds || partial && evaluated:
		return fmt.Errorf("%w: round %d cannot close with a subtotal", ErrFormat, r.Number)
	case !partial && len(r.Evaluation) > 0 &&
		r.Evaluation[0].Examples < int64(spec.MinimumValidationRows):
		return fmt.Errorf("%w: the evaluation covers %d rows, but minimum_validation_rows is %d",
			ErrFormat, r.Evaluation[0].Examples, spec.MinimumValidationRows)
	}
	earlier := j.Subtotal.Updates
	t.record(&audit.SumAdded{Job: j.Name, Round: r.Number, Attempt: r.Attempt,
		Earlier: uint64(earlier), Partial: partial})
	j.Subtotal = subtotal{}
	if partial {
		r.Masks.Partial, j.Forgiven = true, r.Attempt
		j.Subtotal = subtotal{Sum: sum, Updates: earlier + r.Count, Rows: c.SubtotalRows,
			Candidates: r.Candidates, HasRival: r.HasRival, Round: r.Number, Terms: j.Terms, Served: j.Served}
	}
	return nil
}
