package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// negotiateCounts drops the bound on each device's counts if the coordinators are too old to
// enforce it. An old app is no reason to drop it, because anyone can install one.
func (s *Submission) negotiateCounts(ctx context.Context, to Federation, stderr io.Writer) error {
	if !jobspec.Declare(s.Spec).BoundedCounts {
		return nil
	}
	version := protocol.BoundedCounts.Version()
	fleet, err := to.NodesBelowProtocol(ctx, version)
	if err != nil {
		return err
	}
	if protocol.BoundedCounts.In(fleet.Protocol) {
		fmt.Fprintf(stderr, "choir: the job bounds each device's counts, so apps need protocol version "+
			"%d; to include older apps without the bound, set protocol: %d\n", version, version-1)
		return nil
	}
	fmt.Fprintf(stderr, "choir: one device can outweigh all others in this job, because the "+
		"coordinators use protocol version %d; upgrade all coordinators\n", protocol.Of(fleet.Protocol))
	s.unboundedCounts = true
	s.Spec, err = s.resolve()
	return err
}

// keepCounts is called when a job file updates the job `present`. Unbounded counts stay so unless
// the file sets a newer protocol. A job that starts to count gets the default of a new job.
func (s *Submission) keepCounts(
	ctx context.Context, to Federation, present *choirv1.JobSpec, stderr io.Writer,
) error {
	settings, err := jobspec.Settings(present)
	if err != nil {
		return err
	}
	if was := (job.Description{Settings: *settings}); !was.BoundsCounts() {
		return s.negotiateCounts(ctx, to, stderr)
	}
	s.unboundedCounts = !settings.BoundedCounts && !protocol.BoundedCounts.In(s.file.Protocol)
	return nil
}
