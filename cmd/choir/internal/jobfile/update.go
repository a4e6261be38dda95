package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/coordinator/state"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// NegotiateUpdate is like Negotiate for a file that updates an existing job. The job should keep
// the defaults that it was submitted with, so NegotiateUpdate tries the defaults of each protocol
// version and uses those that change the fewest settings.
func (s *Submission) NegotiateUpdate(
	ctx context.Context, to Federation, present *choirv1.JobSpec, stderr io.Writer,
) (err error) {
	if s.Spec.Start != nil { // the start release may be deleted, so use the existing job's settings
		if s.start, err = jobspec.Settings(present); err != nil {
			return err
		}
	}
	// If the existing job has no time zone, nodes that are too old for time zones may be
	// participating in it. Check for such nodes before the update adds a zone.
	if !protocol.TimeZones.In(state.SchemaNeeds(present.Schema)) {
		if err := s.negotiateZone(ctx, to, stderr); err != nil {
			return err
		}
	}
	if err := s.keepClipping(present); err != nil {
		return err
	}
	s.keepHistograms(present)
	if err := s.keepCodec(present); err != nil {
		return err
	}
	if s.file.GateAnswers == nil {
		s.file.GateAnswers = new(present.GateAnswers)
	}
	s.imported = s.imported && present.Imported || s.Spec.Start != nil && present.Imported
	minChanges := -1
	untuned := protocol.TunedDefaults.Version() - 1 // all earlier versions have the same defaults
	for version := uint32(protocol.Current); version >= untuned; version-- {
		spec, err := s.resolveFor(version)
		if err != nil && minChanges < 0 {
			return err
		} else if err != nil { // the file is invalid with this version's defaults
			continue
		}
		changes, err := job.SettingsChanges(present, spec)
		if err != nil {
			return err
		}
		if minChanges < 0 || len(changes) < minChanges {
			s.Spec, minChanges = spec, len(changes)
		}
	}
	return s.warnAboutOlderNodes(ctx, to, protocol.Of(present.Protocol), stderr)
}

// warnAboutOlderNodes prints a warning if an update raises the job's protocol version and some
// nodes do not support that version.
func (s *Submission) warnAboutOlderNodes(
	ctx context.Context, to Federation, before uint32, stderr io.Writer,
) error {
	if s.Spec.Protocol <= before {
		return nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, s.Spec.Protocol)
	if fleet.GetOlderCount() > 0 {
		fmt.Fprintf(stderr, "choir: the updated job requires protocol version %d, which excludes %s "+
			"(last seen running an older version of choir); see choir cluster nodes\n", s.Spec.Protocol,
			format.Count(fleet.OlderCount, "node"))
	}
	return err
}
