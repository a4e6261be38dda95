package jobfile

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/protocol"
	"choir.example/internal/textencoder/vectors"
)

// NoiseNote says how many rows a private job needs. It begins with "warning:" if federations
// usually have fewer, and otherwise with "note:". It is empty for other jobs, and for one that
// starts from a release, which has learnt already.
func (s *Submission) NoiseNote(ctx context.Context, to Federation) string {
	if !s.file.Privacy.Protects() || s.Spec.Start != nil || s.Model != nil {
		return ""
	}
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil {
		return ""
	}
	// without an answer, the smallest cohort stands in
	fleet, _ := to.NodesBelowProtocol(ctx, protocol.CalibratedClipping.Version())
	nodes := cmp.Or(s.Spec.Goal, max(fleet.GetNodes(), s.Spec.MinimumCohort))
	runs, rounds := j.Declared.Runs(s.Spec)
	t := protect.Training{Privacy: j.Privacy, Schema: j.Schema, Network: j.Network,
		Rounds: runs * rounds, Nodes: int(nodes)}
	if text := t.NoiseWarning(protect.DefaultUnits); text != "" {
		return "warning: " + text
	}
	if text := t.UnitsWarning(); text != "" {
		return "note: " + text
	}
	return ""
}

// EmbeddingsNote says what a job with an encoder and without privacy reveals; it is empty for
// others.
func (s *Submission) EmbeddingsNote() string {
	if s.file.Privacy.Protects() || s.Spec.Rounds == 0 {
		return ""
	}
	for c := range vectors.Columns(s.schema) {
		return fmt.Sprintf("a vector of column %s reveals its text, so updates and the released model "+
			"can reveal the texts of a rare class, also with masks", c.Name)
	}
	return ""
}
