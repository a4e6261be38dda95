package jobfile

import (
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/predict/personal"
	choirv1 "choir.example/proto/choir/v1"
)

// intervalNote reports that nodes will not calibrate the prediction intervals of spec, because it
// has no personal models. The text is a warning for a private job, whose noise distorts the
// intervals, and a note otherwise. It is "" if there is nothing to report.
func (s *Submission) intervalNote(spec *choirv1.JobSpec) string {
	settings, err := jobspec.Settings(spec)
	if err != nil || len(settings.Quantiles) == 0 || spec.Personalise ||
		s.file.Publish == jobspec.PublishNone {
		return ""
	}
	const private = "warning: nodes do not calibrate the prediction intervals of a private job, so " +
		"the intervals may cover far fewer outcomes than the quantiles imply; remove quantiles"
	supported := personal.SupportsSchema(s.schema) && s.file.FamilyPart().Has(capability.Native)
	switch {
	case settings.Privacy.Protects() && supported:
		return private + ", or ask each node's owner to set personalise: true in node.yaml (the " +
			"node's predictions can then reveal its rows)"
	case settings.Privacy.Protects():
		return private
	case supported:
		return "note: without personal models, nodes do not calibrate the prediction intervals, so " +
			"their coverage may differ between nodes; set personalise: true in the job file"
	}
	return ""
}
