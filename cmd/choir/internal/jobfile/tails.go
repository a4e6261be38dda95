package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// negotiateTails handles a node or coordinator that is too old for the tail thresholds of trees.
// The job does without them, unless its file or the release that it starts from requires them.
func (s *Submission) negotiateTails(ctx context.Context, to Federation, stderr io.Writer) error {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || settings.Inputs != schemas.InputsTailBins {
		return err
	}
	why, err := s.unsupportedJobReason(ctx, to, protocol.TailThresholds, "tail thresholds")
	if why == "" || err != nil {
		return err
	}
	if s.file.Inputs != "" || s.start != nil {
		fmt.Fprintf(stderr, "choir: inputs: tail-bins requires protocol version %d, so older "+
			"versions of choir cannot participate in the job: %s\n",
			protocol.TailThresholds.Version(), why)
		return nil
	}
	fmt.Fprintf(stderr, "choir: the trees will use inputs: bins, which cannot separate rare "+
		"extreme values, because %s\n", why)
	s.omitsTails = true
	s.Spec, err = s.resolve()
	return err
}

// keepTails is called when a job file updates the job `present`. Trees keep their kind of bins
// unless the file sets inputs. A job that switches to trees gets the default of a new job.
func (s *Submission) keepTails(
	ctx context.Context, to Federation, present *choirv1.JobSpec, stderr io.Writer,
) error {
	settings, err := jobspec.Settings(present)
	if err != nil {
		return err
	}
	if settings.Architecture.Name != model.TreesName {
		return s.negotiateTails(ctx, to, stderr)
	}
	s.omitsTails = settings.Inputs != schemas.InputsTailBins
	return nil
}
