package jobfile

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/textencoder/vectors"
)

// NoiseNote returns a note on how many rows a differentially private job needs. The note starts
// with "warning:" if the job needs more rows than a typical federation has, and with "note:"
// otherwise. NoiseNote returns "" for non-private jobs and for jobs that start from an already
// trained model.
func (s *Submission) NoiseNote(ctx context.Context, to Federation) string {
	if !mechanism.DPSGD(s.file.Privacy) || s.Spec.Start != nil || s.Model != nil {
		return ""
	}
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil {
		return ""
	}
	// If the request fails, assume that there are as many nodes as the job's minimum cohort.
	enrolled, _ := to.CountNodes(ctx)
	nodes := cmp.Or(s.Spec.Goal, max(enrolled, s.Spec.MinimumCohort))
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

// EmbeddingsNote returns a privacy warning for a job that uses a text encoder without differential
// privacy. It returns "" for other jobs.
func (s *Submission) EmbeddingsNote() string {
	if s.file.Privacy.Protects() || s.Spec.Rounds == 0 {
		return ""
	}
	for c := range vectors.Columns(s.schema) {
		return fmt.Sprintf("the texts in column %s can be recovered from their embeddings. Updates and "+
			"the released model can therefore reveal the texts of a rare class, even with secure "+
			"aggregation", c.Name)
	}
	return ""
}
