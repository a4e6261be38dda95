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

// Comparison returns the nodes' row-by-row comparison of one of the job's contenders with the served
// model. Its Nodes field is 0 if there was none. The legacy rules depend on this result.
func (j *Job) Comparison(spec *choirv1.JobSpec, c Contender) review.Model {
	r := j.Closed(spec.Rounds + 1)
	if j.decidesByEstimates(r) && len(r.Estimates) > 0 {
		return r.Estimates[c.First].Comparison
	}
	at := slices.Index(r.Reviewed, uint32(c.First))
	if j.Declared().Differences || j.Review == nil || at < 0 || len(r.Reviewed) != len(j.Review.Models) {
		return review.Model{}
	}
	return j.Review.Models[at]
}
