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

// negotiateHistograms handles a node or coordinator that is too old for coarse histograms, which
// make the updates of tree models smaller. By default, the job falls back to exact histograms. If
// the job file asks for coarse histograms explicitly, the job keeps them, and a note explains that
// older versions of choir cannot participate.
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

// keepHistograms is called when a job is updated. It preserves the job's choice between exact and
// coarse histograms for tree models. The job file can override that choice by setting
// compression.histograms or by disabling the adaptive codec. `present` is the existing job's
// specification.
func (s *Submission) keepHistograms(present *choirv1.JobSpec) {
	s.coarseMayBeDefault = isCoarse(present)
	// Request coarse histograms explicitly. Otherwise the job would lose them if it does not use
	// the adaptive codec, because they are the default only with that codec.
	if s.coarseMayBeDefault && isCoarse(s.Spec) && !s.setsCompression() {
		s.file.Compression.Histograms = family.CoarseHistograms
	}
}
