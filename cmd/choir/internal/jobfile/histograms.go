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

// negotiateHistograms disables the default of coarse histograms if a node or a coordinator is too
// old to support them. If the job file asks for them explicitly, the job keeps them, and a note
// explains that older versions cannot participate.
func (s *Submission) negotiateHistograms(
	ctx context.Context, to Federation, stderr io.Writer,
) error {
	if !isCoarse(s.Spec) {
		return nil
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.CoarseHistograms, "coarse histograms")
	if why == "" || err != nil {
		return err
	}
	if s.file.Compression.Histograms != "" {
		fmt.Fprintf(stderr, "choir: compression.histograms: coarse requires protocol version %d, so "+
			"older versions of choir cannot participate in the job: %s\n",
			protocol.CoarseHistograms.Version(), why)
		return nil
	}
	fmt.Fprintf(stderr, "choir: the job will use exact histograms, which are larger, because %s\n",
		why)
	s.coarseMayBeDefault = false
	s.Spec, err = s.resolve()
	return err
}

func isCoarse(spec *choirv1.JobSpec) bool {
	settings, err := jobspec.Settings(spec)
	return err == nil && settings.Compression.Histograms == family.CoarseHistograms
}

// keepHistograms keeps the existing job's histogram setting, unless the new job file sets another
// value or disables the codec.
func (s *Submission) keepHistograms(present *choirv1.JobSpec) {
	s.coarseMayBeDefault = isCoarse(present)
	// Set the value explicitly, so that it is kept even if the job does not use the codec.
	if s.coarseMayBeDefault && isCoarse(s.Spec) && !s.setsCompression() {
		s.file.Compression.Histograms = family.CoarseHistograms
	}
}
