package jobfile

import (
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
)

// checkSequenceModel returns an error if other settings than recommend select a sequence model for
// a purchase log with cancellations, which such a model does not read.
func (s *Submission) checkSequenceModel() error {
	schema, _ := jobspec.Schema(s.Spec) // the job has been validated
	d := jobspec.Declare(s.Spec)
	cancels := func(c schemas.Column) bool { return c.Cancelled || c.Quantity }
	if !schema.Problem().UsesLog() || s.Spec.Rounds == 0 || d.Family.UsesLog ||
		slices.Contains(s.Keys, "recommend") || !slices.ContainsFunc(schema.Columns, cancels) {
		return nil
	}
	hint := "for the next basket, set recommend: baskets, and remove any setting that it rejects"
	if d.Devices && d.Guarded() {
		hint = "on devices, the basket recommender works only with privacy: {updates: plain}"
	}
	return usererr.WithHint(errors.New("the job's settings select a sequence model, which predicts the "+
		"next row and counts cancellations and returns as purchases"),
		"to accept that, set recommend: neural; "+hint)
}
