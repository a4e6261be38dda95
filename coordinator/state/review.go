package state

import (
	"fmt"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Reviewable returns which of an evaluation round's candidates a review covers: the float32 models
// of the last and of the best round, and then the served model. It is empty if the job has no
// reviews. sets says whether the round begins the job's fixed sets.
func (j *Job) Reviewable(
	spec *choirv1.JobSpec, candidates []Digest, sets bool,
) (reviewed []uint32, againstServed bool) {
	d := j.Declared()
	if len(candidates) == 0 || len(spec.Schema) == 0 || !d.NodesEvaluate ||
		d.Masks.On && j.Grouping == 0 && !sets {
		return nil, false
	}
	last := len(candidates) - 1
	againstServed, reviewed = last > 0 && candidates[last] == j.Served, []uint32{0}
	best := slices.Index(candidates, j.Best.Model)
	if jobspec.ReleasesBest(spec) && best > 0 && (best < last || !againstServed) {
		reviewed = append(reviewed, uint32(best))
	}
	if againstServed {
		reviewed = append(reviewed, uint32(last))
	}
	return reviewed, againstServed
}

// openReview notes the models that a round reviews. The leader may go without a review.
func (j *Job) openReview(spec *choirv1.JobSpec, r *Round, c *choirv1.OpenRound) error {
	if len(c.Reviewed) == 0 {
		return nil
	}
	r.Reviewed, r.AgainstServed = j.Reviewable(spec, r.Candidates, c.Sets)
	if !slices.Equal(c.Reviewed, r.Reviewed) {
		return fmt.Errorf("%w: the reviewed candidates of round %d are not %v", ErrFormat, r.Number,
			r.Reviewed)
	}
	return nil
}

// closeReview keeps the review of a closing round. An evaluation round without one leaves none.
func (j *Job) closeReview(spec *choirv1.JobSpec, r *Round, c *choirv1.CloseRound) error {
	if c.Review != nil && len(r.Reviewed) == 0 {
		return fmt.Errorf("%w: a review, which round %d did not ask for", ErrFormat, r.Number)
	}
	if r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return nil
	}
	if j.Review = review.Of(c.Review); j.Review == nil {
		return nil
	}
	layout := review.Layout{Models: len(r.Reviewed), Served: r.AgainstServed}
	if err := j.Review.Check(layout, int64(r.Count), int64(spec.MinimumCohort)); err != nil {
		return fmt.Errorf("%w: review: %w", ErrFormat, err)
	}
	return nil
}

// WinnerPlace returns the index in Review.Models of the Winner, and whether the last model there is
// the served one. ok is false unless the run's evaluation round has closed with a review.
func (j *Job) WinnerPlace(spec *choirv1.JobSpec) (at int, againstServed, ok bool) {
	w, _, ok := j.Winner(spec)
	if !ok || j.Review == nil {
		return 0, false, false
	}
	r := j.Closed(spec.Rounds + 1)
	at = slices.Index(r.Reviewed, uint32(slices.Index(r.Candidates, w.Variants[0])))
	return max(at, 0), r.AgainstServed, at >= 0 && len(r.Reviewed) == len(j.Review.Models)
}

// WinnerReview returns how the Winner did in the review, if there is one. Its Nodes are 0 if it was
// not compared with a served model.
func (j *Job) WinnerReview(spec *choirv1.JobSpec) (review.Model, bool) {
	at, _, ok := j.WinnerPlace(spec)
	if !ok {
		return review.Model{}, false
	}
	return j.Review.Models[at], true
}
