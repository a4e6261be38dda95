package state

import (
	"fmt"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Reviewable selects the models that nodes compare row by row in an evaluation round. It returns
// indexes into `candidates`, in this order:
//
//   - the last round's float32 model;
//   - the best round's float32 model, if the job releases its best round;
//   - the model that is currently served, if there is one.
//
// The result is empty if the job does not support reviews. The `sets` argument says whether the job
// starts to use fixed sets in this round, and `rival` is Round.HasRival.
func (j *Job) Reviewable(
	spec *choirv1.JobSpec, candidates []Digest, sets, rival bool,
) (reviewed []uint32, againstServed bool) {
	d := j.Declared()
	if len(candidates) == 0 || len(spec.Schema) == 0 || !d.NodesEvaluate ||
		d.Masks.On && j.Grouping == 0 && !sets {
		return nil, false
	}
	last := len(candidates) - 1
	againstServed = rival || last > 0 && candidates[last] == j.Served
	reviewed = []uint32{0}
	best := slices.Index(candidates, j.Best.Model)
	if jobspec.ReleasesBest(spec) && best > 0 && (best < last || !againstServed) {
		reviewed = append(reviewed, uint32(best))
	}
	if againstServed {
		reviewed = append(reviewed, uint32(last))
	}
	return reviewed, againstServed
}

// openReview records which models the nodes will compare in a new evaluation round. The comparison
// (a review) is optional, so the command that opens the round may list no models.
func (j *Job) openReview(spec *choirv1.JobSpec, r *Round, c *choirv1.OpenRound) error {
	if len(c.Reviewed) == 0 {
		return nil
	}
	r.BaselineCounts, r.Scorecards = c.BaselineCounts, c.Scorecards
	r.Reviewed, r.AgainstServed = j.Reviewable(spec, r.Candidates, c.Sets, r.HasRival)
	if !slices.Equal(c.Reviewed, r.Reviewed) {
		return fmt.Errorf("%w: round %d lists the wrong candidate models for review; expected %v",
			ErrFormat, r.Number,
			r.Reviewed)
	}
	return nil
}

// closeReview stores the results of the nodes' row-by-row model comparison in Job.Review when an
// evaluation round closes. If the round made no such comparison, it clears Job.Review.
func (j *Job) closeReview(spec *choirv1.JobSpec, r *Round, c *choirv1.CloseRound) error {
	if c.Review != nil && len(r.Reviewed) == 0 {
		return fmt.Errorf("%w: the command has a review, but round %d did not request one",
			ErrFormat, r.Number)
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

// WinnerPlace returns the index in Review.Models of the model that is proposed for release
// ([Job.Winner]). `againstServed` is true if the last element of Review.Models is the served model.
// `ok` is true only if the run's evaluation round has closed and included a review.
func (j *Job) WinnerPlace(spec *choirv1.JobSpec) (at int, againstServed, ok bool) {
	w, _, ok := j.Winner(spec)
	if !ok || j.Review == nil {
		return 0, false, false
	}
	r := j.Closed(spec.Rounds + 1)
	at = slices.Index(r.Reviewed, uint32(slices.Index(r.Candidates, w.Variants[0])))
	return max(at, 0), r.AgainstServed, at >= 0 && len(r.Reviewed) == len(j.Review.Models)
}

// WinnerReview returns the results of the nodes' row-by-row comparison for the model that is
// proposed for release ([Job.Winner]). It returns false if there was no such comparison. The
// result's Nodes field is 0 if there was no served model to compare with.
func (j *Job) WinnerReview(spec *choirv1.JobSpec) (review.Model, bool) {
	if w, _, ok := j.Winner(spec); ok && w.Evaluations[0].estimate {
		r := j.Closed(spec.Rounds + 1)
		return r.Estimates[slices.Index(r.Candidates, w.Variants[0])].Comparison, true
	}
	at, _, ok := j.WinnerPlace(spec)
	if !ok || j.Declared().Differences {
		return review.Model{}, false
	}
	return j.Review.Models[at], true
}
