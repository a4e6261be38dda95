package jobfile

import (
	"fmt"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// MasksNote returns a note about secure aggregation. For an unmasked job that could be masked, the
// note explains the trade-off. For a masked job whose updates become much larger, it gives their
// size. MasksNote returns "" for all other jobs, including those whose file sets "updates: plain".
func (s *Submission) MasksNote() string {
	switch {
	case jobspec.Declare(s.Spec).Masks.On:
		return s.maskingCostNote()
	case s.file.Privacy.Updates == "" && s.couldBeMasked():
		return "coordinators can read each node's update. To let them see only sums, set privacy: " +
			"{updates: masked}. With that setting, the job's nodes permanently stop reporting live " +
			"metrics and responding to queries"
	}
	return ""
}

// couldBeMasked reports whether the job would still be valid if secure aggregation were enabled and
// nothing else changed.
func (s *Submission) couldBeMasked() bool {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil {
		return false
	}
	masked := s.source
	// Copy the resolved privacy settings, so that the noise level does not have to be calibrated
	// again.
	masked.file.Privacy = settings.Privacy
	masked.file.Privacy.Updates = mechanism.Masked
	_, err = masked.resolve()
	return err == nil
}

// largeUpdateBytes is the size above which an update counts as large. Such an update takes seconds
// to upload on a slow connection.
const largeUpdateBytes = 64 << 10

func (s *Submission) maskingCostNote() string {
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil || s.Spec.Rounds == 0 {
		return ""
	}
	round := j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 1, 0)
	masked := round.TypicalBytes()
	sent := "with secure aggregation, each node uploads about " + format.Bytes(masked) + " per round"
	switch plain := j.UpdateBytes(); {
	case masked < largeUpdateBytes:
		return ""
	case j.Adaptive && round.Tally == nil && !round.Rotates():
		return sent + ", because the codec does not quantise updates if the job uses shared noise or " +
			"takes one full-batch step per round"
	case j.Counts(1) || j.Schema != nil && len(j.Schema.Tables()) > 0:
		return sent + ", even if the node has few rows, because masked updates cannot be sparse"
	case 2*masked > 3*plain:
		return fmt.Sprintf("%s instead of %s", sent, format.Bytes(plain))
	}
	return ""
}
