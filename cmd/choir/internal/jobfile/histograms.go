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

// fitHistograms leaves out the default of coarse histograms if a node or a coordinator is too old
// for it. A job that names them keeps them, with a note of who cannot take part.
func (s *Submission) fitHistograms(ctx context.Context, to Federation, talk io.Writer) error {
	if !isCoarse(s.Spec) {
		return nil
	}
	why, err := s.whyJobLacks(ctx, to, protocol.CoarseHistograms, "no coarse histograms")
	if why == "" || err != nil {
		return err
	}
	if s.file.Compression.Histograms != "" {
		fmt.Fprintf(talk, "choir: compression.histograms: coarse needs protocol %d, so older programs "+
			"cannot take part in the job: %s\n", protocol.CoarseHistograms.Version(), why)
		return nil
	}
	fmt.Fprintf(talk, "choir: the job's histograms are exact, and so larger, because %s\n", why)
	s.coarse = false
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
	s.coarse = isCoarse(present)
	if s.coarse && isCoarse(s.Spec) && !s.namesCompression() { // also if the job has no codec
		s.file.Compression.Histograms = family.CoarseHistograms
	}
}
