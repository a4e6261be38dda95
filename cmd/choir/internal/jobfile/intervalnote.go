package jobfile

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// hasRawIntervals reports whether nodes serve prediction intervals that no personal model calibrates.
// The intervals of totals always come from each node's own errors.
func (s *Submission) hasRawIntervals(spec *choirv1.JobSpec) bool {
	settings, err := jobspec.Settings(spec)
	return err == nil && len(settings.Quantiles) > 0 && !spec.Personalise &&
		s.file.Publish != jobspec.PublishNone && s.schema.Problem() != schemas.Totals
}

// intervalNote says how to calibrate the intervals of a job that is not private, or returns "".
func (s *Submission) intervalNote(spec *choirv1.JobSpec) string {
	if !s.hasRawIntervals(spec) || jobspec.Declare(spec).Privacy.Protects() || !s.mayPersonalise() {
		return ""
	}
	return "note: without personal models, nodes do not calibrate the prediction intervals, so " +
		"their coverage may differ between nodes; set personalise: true in the job file"
}
