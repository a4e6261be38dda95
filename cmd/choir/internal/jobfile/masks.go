package jobfile

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// MasksNote says that the job could be masked and is not, or what its masks cost if they make
// updates much larger. It is empty otherwise, and for a file that says updates: plain.
func (s *Submission) MasksNote() string {
	switch {
	case jobspec.Declare(s.Spec).Masks.On:
		return s.maskingCostNote()
	case s.file.Privacy.Updates == "" && s.couldBeMasked():
		return "coordinators can read each node's update; privacy: {updates: masked} shows them only " +
			"sums, but its nodes then tell no live quality and answer no queries, for good"
	}
	return ""
}

// couldBeMasked reports whether the job would be accepted with that key alone.
func (s *Submission) couldBeMasked() bool {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || s.file.Protocol > 0 && !protocol.SecureAggregation.In(s.file.Protocol) {
		return false
	}
	masked := s.source
	masked.file.Privacy = settings.Privacy // its noise is planned already
	masked.file.Privacy.Updates = fedavg.UpdatesMasked
	_, err = masked.resolve()
	return err == nil
}

// largeUpdateBytes is the size from which an update takes seconds on a slow line.
const largeUpdateBytes = 64 << 10

func (s *Submission) maskingCostNote() string {
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil || s.Spec.Rounds == 0 {
		return ""
	}
	round := j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 1, 0)
	masked := round.TypicalBytes()
	sent := "masks make each node send about " + format.Bytes(masked) + " a round"
	switch plain := j.UpdateBytes(); {
	case masked < largeUpdateBytes:
		return ""
	case j.Adaptive && round.Tally == nil && !round.Rotates():
		return sent + ": with shared noise, or one full step a round, the codec leaves updates exact"
	case j.Counts(1) || j.Schema != nil && len(j.Schema.Tables()) > 0:
		return sent + ", however few rows it has: masked updates cannot leave out their zeros"
	case 2*masked > 3*plain:
		return fmt.Sprintf("%s, in place of %s", sent, format.Bytes(plain))
	}
	return ""
}
