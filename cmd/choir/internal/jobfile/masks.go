package jobfile

import (
	"fmt"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// largeUpdateBytes is the size above which an update counts as large. Such an update takes seconds
// to upload on a slow connection.
const largeUpdateBytes = 64 << 10

// MasksNote gives the size of a masked job's updates if the masks make them much larger. Otherwise
// it returns "".
func (s *Submission) MasksNote() string {
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil || !j.Declared.Masks.On || s.Spec.Rounds == 0 {
		return ""
	}
	round := j.Round(choirv1.RoundKind_ROUND_KIND_TRAIN, 1, 0)
	masked := round.TypicalBytes()
	compressed := round.Rotates()
	if j.Tiles(1) {
		typical := j.InTypicalTiles()
		masked = updatecodec.Training(typical, 2).TypicalBytes()
		compressed = typical.Plan().Rotates()
	}
	sent := "with secure aggregation, each node uploads about " + format.Bytes(masked) + " per round"
	switch plain := j.UpdateBytes(); {
	case masked < largeUpdateBytes:
		return ""
	case j.Adaptive && round.Tally == nil && !compressed && !j.IsExact():
		return sent + ", because the codec does not quantise updates if the job is private or " +
			"takes one full-batch step per round"
	case j.Counts(1) || j.Schema != nil && len(j.Schema.Tables()) > 0:
		return sent + ", even if the node has few rows, because masked updates cannot be sparse"
	case 2*masked > 3*plain:
		return fmt.Sprintf("%s instead of %s", sent, format.Bytes(plain))
	}
	return ""
}
