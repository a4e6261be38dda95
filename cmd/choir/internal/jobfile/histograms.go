package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// negotiateHistograms leaves out the default of coarse histograms if a node or a coordinator is too
// old for it. A job that names them keeps them, with a note of who cannot take part.
func (s *Submission) negotiateHistograms(
	ctx context.Context, to Federation, stderr io.Writer,
) error {
	if !isCoarse(s.Spec) {
		return nil
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.CoarseHistograms, "no coarse histograms")
	if why == "" || err != nil {
		return err
	}
	if s.file.Compression.Histograms != "" {
		fmt.Fprintf(stderr, "choir: compression.histograms: coarse needs protocol %d, so older programs "+
			"cannot take part in the job: %s\n", protocol.CoarseHistograms.Version(), why)
		return nil
	}
	fmt.Fprintf(stderr, "choir: the job's histograms are exact, and so larger, because %s\n", why)
	s.coarseMayBeDefault = false
	s.Spec, err = s.resolve()
	return err
}

func isCoarse(spec *choirv1.JobSpec) bool {
	settings, err := jobspec.Settings(spec)
	return err == nil && settings.Compression.Histograms == family.CoarseHistograms
}

// keepHistograms leaves a job its choice of histograms, unless the file that updates it names
// another, or switches the codec off.
func (s *Submission) keepHistograms(present *choirv1.JobSpec) {
	s.coarseMayBeDefault = isCoarse(present)
	if s.coarseMayBeDefault && isCoarse(s.Spec) && !s.setsCompression() { // also if the job has no codec
		s.file.Compression.Histograms = family.CoarseHistograms
	}
}
