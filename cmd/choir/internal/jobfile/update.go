package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/coordinator/state"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// NegotiateUpdate chooses the defaults for a job file that updates an existing job (`present`). The
// job should keep the defaults that it was submitted with. NegotiateUpdate therefore tries the
// defaults of each protocol version, and picks the version that changes the fewest settings.
func (s *Submission) NegotiateUpdate(
	ctx context.Context, to Federation, present *choirv1.JobSpec, stderr io.Writer,
) (err error) {
	// If the job started from a release, that release may since have been deleted. Inherit the
	// settings from the existing job instead.
	if s.Spec.Start != nil {
		if s.start, err = jobspec.Settings(present); err != nil {
			return err
		}
	}
	if err := s.keepAdapter(present, stderr); err != nil {
		return err
	}
	if !protocol.PeriodSplits.In(state.SchemaNeeds(present.Schema)) {
		if err := s.negotiateSplitBy(ctx, to, stderr); err != nil {
			return err
		}
	}
	// If the existing job has no time zone, some of its nodes may run a version of choir that does
	// not support time zones. Check for such nodes before the job update adds a zone.
	if !protocol.TimeZones.In(state.SchemaNeeds(present.Schema)) {
		if err := s.negotiateZone(ctx, to, stderr); err != nil {
			return err
		}
	}
	if err := s.keepClipping(present); err != nil {
		return err
	}
	if err := s.keepTails(ctx, to, present, stderr); err != nil {
		return err
	}
	if err := s.negotiateRoutine(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateBacktest(ctx, to); err != nil {
		return err
	}
	if err := s.keepSingleNode(ctx, to, present); err != nil {
		return err
	}
	s.keepHistograms(present)
	if err := s.keepCounts(ctx, to, present, stderr); err != nil {
		return err
	}
	if err := s.keepCodec(present); err != nil {
		return err
	}
	if s.file.GateAnswers == nil {
		s.file.GateAnswers = new(present.GateAnswers)
	}
	s.imported = s.imported && present.Imported || s.Spec.Start != nil && present.Imported
	minChanges := -1
	// All protocol versions before protocol.TunedDefaults share the same defaults, so try only the
	// newest of those versions.
	untuned := protocol.TunedDefaults.Version() - 1
	for version := uint32(protocol.Current); version >= untuned; version-- {
		spec, err := s.resolveFor(version)
		if err != nil && minChanges < 0 {
			return err
		} else if err != nil {
			// The job file is invalid with the defaults of this older protocol version, so skip the
			// version.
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

// keepSingleNode keeps the minimum_cohort of 1 that choir up gives a single shop. The default would
// stop the job, and cannot be lowered again.
func (s *Submission) keepSingleNode(
	ctx context.Context, to Federation, present *choirv1.JobSpec,
) error {
	if present.MinimumCohort != 1 || s.Spec.MinimumCohort != job.Defaults().MinimumCohort ||
		yamlfile.Position(s.path, "minimum_cohort") != s.path {
		return nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, protocol.Current)
	if fleet.GetNodes() == 1 {
		s.file.MinimumCohort = 1
	}
	return err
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
