package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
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
