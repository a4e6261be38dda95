package jobfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/coordinator/state"
	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// resolve returns the validated job specification, with the defaults of the current protocol
// version.
func (s *source) resolve() (*choirv1.JobSpec, error) { return s.resolveFor(protocol.Current) }

// resolveFor returns the validated job specification, with the defaults of the given protocol
// version.
func (s *source) resolveFor(version uint32) (*choirv1.JobSpec, error) {
	named := s.file.Protocol
	basis := job.Basis{Schema: s.schema, Start: s.start, Lines: s.lines,
		UnboundedCounts: s.unboundedCounts,
		LegacyDefaults:  !protocol.TunedDefaults.In(version),
		SharedOnly:      !protocol.PersonalModels.In(version),
		Tails:           !s.omitsTails && (named == 0 || protocol.TailThresholds.In(named)),
		Coarse:          s.coarseMayBeDefault && (named == 0 || protocol.CoarseHistograms.In(named))}
	if spec, ok := s.withDefaultCodec(basis); ok {
		return spec, nil
	}
	return s.specOf(s.file.Complete(basis))
}

// requiredProtocol returns the minimum protocol version that nodes must support for a new job. It
// checks the student model separately, because state.SpecNeeds overlooks the student's requirements
// for some jobs. state.SpecNeeds cannot be corrected, because replaying the Raft log depends on its
// results.
func requiredProtocol(spec *choirv1.JobSpec) uint32 {
	return max(state.SpecNeeds(spec), jobspec.StudentNeeds(spec), jobspec.AdapterNeeds(spec))
}

// specOf converts a description whose defaults are filled in to a validated specification.
func (s *source) specOf(d job.Description) (*choirv1.JobSpec, error) {
	if p := d.Privacy; d.ForDevices() && p.Epsilon != 0 && !p.Protects() {
		return nil, yamlfile.Locate(s.path,
			setting.Errorf("privacy", ": epsilon protects nothing unless you set protect: node"))
	}
	spec, err := d.Spec(s.schema)
	if err != nil {
		return nil, yamlfile.Locate(s.path, err)
	}
	spec.Imported = s.imported
	// Record the protocol version that the job needs, so that nodes that are too old to read the
	// job are excluded from it.
	if n := requiredProtocol(spec); n > protocol.Oldest {
		spec.Protocol = max(spec.Protocol, n)
	}
	if err := cmp.Or(jobspec.Declare(spec).CheckCohort(spec), state.CheckSpec(spec)); err != nil {
		if settingErr := (*setting.Error)(nil); errors.As(err, &settingErr) {
			// Return only the inner error about the setting, without the job name that the outer
			// error adds.
			err = settingErr
		}
		return nil, yamlfile.Locate(s.path, err)
	}
	return spec, nil
}

// AsWritten returns the job as written in its file, without the defaults that depend on the schema.
func (s *source) AsWritten() job.Description { return s.file }

// Federation provides the information from the coordinators that a job's defaults depend on.
type Federation interface {
	// NodesBelowProtocol returns a status that lists the nodes that do not support the given
	// protocol version.
	NodesBelowProtocol(ctx context.Context, version uint32) (*choirv1.StatusReply, error)
	// ReleaseWithSettings returns a release including its training settings. It returns nil if the
	// release does not exist.
	ReleaseWithSettings(context.Context, *choirv1.ReleaseRef) (*choirv1.Release, error)
}

// Negotiate adapts the job's defaults to a federation. A job that starts from a release inherits
// the release's architecture and inputs. If some nodes or coordinators run an older version, the
// job falls back to earlier defaults, and Negotiate prints a note to stderr.
func (s *Submission) Negotiate(ctx context.Context, to Federation, stderr io.Writer) error {
	if err := s.negotiateAdapter(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateRoutine(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateBacktest(ctx, to); err != nil {
		return err
	}
	if err := s.negotiateSplitBy(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateZone(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateClipping(ctx, to, stderr); err != nil {
		return err
	}
	version, err := s.inheritSettings(ctx, to)
	if err != nil {
		return err
	}
	if err := s.negotiateImport(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateTails(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateCounts(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateCodec(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateHistograms(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateProtocol(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiatePersonal(ctx, to, stderr); err != nil {
		return err
	}
	if err := s.negotiateGates(ctx, to, stderr); err != nil {
		return err
	}
	// The job has inherited its settings from one specific release. Make it start from that
	// version, even if a newer release is published in the meantime.
	if version > 0 {
		s.Spec.Start.Version = version
	}
	return nil
}

// inheritSettings applies the settings of the release that the job starts from, and returns the
// release's version. It returns 0 if there is nothing to inherit.
func (s *Submission) inheritSettings(ctx context.Context, from Federation) (uint64, error) {
	ref := s.Spec.Start
	if ref == nil {
		return 0, nil
	}
	rel, err := from.ReleaseWithSettings(ctx, ref)
	if err == nil && rel != nil && len(rel.Algorithm) == 0 && !rel.Deleted &&
		len(s.file.Architecture.Frozen) > 0 {
		return 0, usererr.WithHint(errors.New("architecture.frozen: the coordinators are too old to "+
			"support frozen layers"),
			"upgrade all coordinators")
	}
	if err != nil || len(rel.GetAlgorithm()) == 0 {
		// The request failed, or it returned no settings to inherit. Settings are missing if the
		// coordinator is too old to send them, or if the job cannot start from this release. In the
		// second case, the coordinator rejects the job when it is submitted.
		return 0, err
	}
	s.start, err = jobspec.Settings(&choirv1.JobSpec{Name: rel.Job, Algorithm: rel.Algorithm})
	if err != nil {
		return 0, usererr.WithHint(fmt.Errorf("start: %w", err), "upgrade choir on this machine")
	}
	s.Spec, err = s.resolve()
	return rel.Version, err
}

// negotiateProtocol handles a federation that is too old for the current default training settings
// (protocol.TunedDefaults). It falls back to the defaults of earlier versions, provided that the
// job is valid with them.
func (s *Submission) negotiateProtocol(ctx context.Context, to Federation, stderr io.Writer) error {
	if !s.file.HasDefaultSettings() || !protocol.TunedDefaults.In(s.Spec.Protocol) {
		return nil
	}
	why, err := s.outdatedReason(ctx, to, protocol.TunedDefaults)
	if why == "" || err != nil {
		return err
	}
	s.codecMayBeDefault = false
	older, err := s.resolveFor(protocol.TunedDefaults.Version() - 1)
	if err != nil || protocol.TunedDefaults.In(older.Protocol) {
		if !protocol.TunedDefaults.In(s.file.Protocol) {
			fmt.Fprintf(stderr, "choir: the job requires protocol version %d, but %s\n",
				protocol.TunedDefaults.Version(), why)
		}
		return nil
	}
	s.Spec = older
	fmt.Fprintf(stderr, "choir: the job falls back to the weaker defaults of earlier versions "+
		"because %s\n", why)
	return nil
}

// negotiatePersonal handles coordinators that are too old to support personal models. It turns off
// personal models if the job has them only by default. Older nodes need no such fallback, because
// they simply serve the federated model.
func (s *Submission) negotiatePersonal(ctx context.Context, to Federation, stderr io.Writer) error {
	if !s.Spec.Personalise || s.file.Personalise != nil {
		return nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, protocol.PersonalModels.Version())
	if err == nil && !protocol.PersonalModels.In(fleet.Protocol) {
		s.Spec.Personalise = false
		fmt.Fprintf(stderr, "choir: nodes will serve the federated model without personalisation "+
			"because the coordinators use protocol version %d; upgrade all coordinators\n",
			protocol.Of(fleet.Protocol))
	}
	return err
}

// outdatedReason returns the reason why the job cannot use a protocol feature, and how to fix it.
// It returns "" if the job can use the feature. It checks all nodes, even those that the job's
// "where" key excludes from training, because they still serve the job's releases.
func (s *Submission) outdatedReason(
	ctx context.Context, to Federation, f protocol.Feature,
) (string, error) {
	named := s.file.Protocol
	if named > 0 && !f.In(named) {
		return fmt.Sprintf("the job file sets protocol: %d; remove that key", named), nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, f.Version())
	switch {
	case err != nil:
		return "", err
	case !f.In(fleet.Protocol):
		return fmt.Sprintf("the coordinators use protocol version %d; upgrade all coordinators",
			protocol.Of(fleet.Protocol)), nil
	case fleet.OlderCount == 0 || named > 0:
		return "", nil
	}
	names := strings.Join(fleet.OlderNodes, ", ")
	if more := int(fleet.OlderCount) - len(fleet.OlderNodes); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("these nodes were last seen running an older version of choir: %s; upgrade "+
		"or revoke them, or set protocol: %d to train and release without them",
		names, f.Version()), nil
}
