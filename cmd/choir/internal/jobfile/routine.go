package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
)

// negotiateRoutine handles coordinators that would ignore `at` and `keep_releases`. The latter gets
// only a note, because choir try and choir init write it unasked.
func (s *Submission) negotiateRoutine(ctx context.Context, to Federation, stderr io.Writer) error {
	if s.file.At == "" && s.file.KeepReleases == 0 {
		return nil
	}
	needs := protocol.Routines.Version()
	fleet, err := to.NodesBelowProtocol(ctx, needs)
	if err != nil || protocol.Routines.In(fleet.Protocol) {
		return err
	}
	if s.file.At != "" {
		return usererr.WithHint(fmt.Errorf("%s: the key at requires protocol version %d", s.path, needs),
			"upgrade all coordinators, or replace the key with every")
	}
	fmt.Fprintf(stderr, "choir: the job keeps all releases, because keep_releases requires protocol "+
		"version %d; upgrade all coordinators, then run choir job update %s %s\n",
		needs, s.Spec.Name, s.path)
	return nil
}
