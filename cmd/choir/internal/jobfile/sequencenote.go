package jobfile

import "choir.example/internal/job/jobspec"

// sequenceNote returns a note if the job trains a sequence model on a schema with baskets.
func (s *Submission) sequenceNote() string {
	schema, _ := jobspec.Schema(s.Spec) // the job has been validated
	d := jobspec.Declare(s.Spec)
	if schema == nil || !schema.Baskets || s.Spec.Rounds == 0 || d.Family.Baskets {
		return ""
	}
	advice := "for the next basket, set recommend: baskets, and remove any setting that it rejects"
	if d.Devices && d.Guarded() {
		advice = "on devices, the basket recommender works only with privacy: {updates: plain}"
	}
	return "the job's settings select a sequence model, which predicts the next row and counts " +
		"cancellations as purchases; " + advice
}
