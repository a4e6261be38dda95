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

// resolve returns the checked specification of the file, with the newest defaults.
func (s *source) resolve() (*choirv1.JobSpec, error) { return s.resolveFor(protocol.Current) }

// resolveFor is resolve with the defaults of a protocol version.
func (s *source) resolveFor(version uint32) (*choirv1.JobSpec, error) {
	named := s.file.Protocol
	basis := job.Basis{Schema: s.schema, Start: s.start, Lines: s.lines,
		LegacyDefaults: !protocol.TunedDefaults.In(version),
		SharedOnly:     !protocol.PersonalModels.In(version),
		Coarse:         s.coarseMayBeDefault && (named == 0 || protocol.CoarseHistograms.In(named))}
	if spec, ok := s.withDefaultCodec(basis); ok {
		return spec, nil
	}
	return s.specOf(s.file.Complete(basis))
}

// requiredProtocol returns the oldest protocol version that nodes must speak for a new job.
// state.SpecNeeds, which replay depends on, leaves out the student of some jobs.
func requiredProtocol(spec *choirv1.JobSpec) uint32 {
	return max(state.SpecNeeds(spec), jobspec.StudentNeeds(spec))
}

// specOf returns the checked specification of a complete description.
func (s *source) specOf(d job.Description) (*choirv1.JobSpec, error) {
	spec, err := d.Spec(s.schema)
	if err != nil {
		return nil, yamlfile.Locate(s.path, err)
	}
	spec.Imported = s.imported
	if n := requiredProtocol(spec); n > protocol.Oldest { // older nodes cannot read it
		spec.Protocol = max(spec.Protocol, n)
	}
	if err := cmp.Or(jobspec.Declare(spec).CheckCohort(spec), state.CheckSpec(spec)); err != nil {
		if settingErr := (*setting.Error)(nil); errors.As(err, &settingErr) {
			err = settingErr // leave out the job's name
		}
		return nil, yamlfile.Locate(s.path, err)
	}
	return spec, nil
}

// AsWritten returns the job as its file names it, without the defaults that follow from the schema.
func (s *source) AsWritten() job.Description { return s.file }

// Federation tells what a job's defaults depend on besides its schema.
type Federation interface {
	// NodesBelowProtocol returns a status with the nodes that lack a protocol.
	NodesBelowProtocol(ctx context.Context, version uint32) (*choirv1.StatusReply, error)
	// ReleaseWithSettings returns a release with its algorithm, or nil if there is no such release.
	ReleaseWithSettings(context.Context, *choirv1.ReleaseRef) (*choirv1.Release, error)
}

// Negotiate adapts the job's defaults to a federation. A job that starts from a release inherits
// its architecture and inputs. Older nodes or coordinators get the earlier defaults, with a note.
func (s *Submission) Negotiate(ctx context.Context, to Federation, stderr io.Writer) error {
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
	if version > 0 { // not one that is published meanwhile
		s.Spec.Start.Version = version
	}
	return nil
}

// inheritSettings returns the version of the release whose settings the job took, or 0.
func (s *Submission) inheritSettings(ctx context.Context, from Federation) (uint64, error) {
	ref := s.Spec.Start
	if ref == nil {
		return 0, nil
	}
	rel, err := from.ReleaseWithSettings(ctx, ref)
	if err == nil && rel != nil && len(rel.Algorithm) == 0 && !rel.Deleted &&
		len(s.file.Architecture.Frozen) > 0 {
		return 0, usererr.WithHint(errors.New("architecture.frozen: the coordinators cannot freeze layers"),
			"upgrade all of them")
	}
	if err != nil || len(rel.GetAlgorithm()) == 0 {
		return 0, err // if nil, the coordinator is older, or will say what is wrong with the release
	}
	s.start, err = jobspec.Settings(&choirv1.JobSpec{Name: rel.Job, Algorithm: rel.Algorithm})
	if err != nil {
		return 0, usererr.WithHint(fmt.Errorf("start: %w", err), "upgrade this program")
	}
	s.Spec, err = s.resolve()
	return rel.Version, err
}

// negotiateProtocol falls back on the earlier defaults if the federation needs them and they
// suffice.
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
			fmt.Fprintf(stderr, "choir: the job needs protocol %d, but %s\n",
				protocol.TunedDefaults.Version(), why)
		}
		return nil
	}
	s.Spec = older
	fmt.Fprintf(stderr, "choir: the job gets the earlier, weaker defaults, because %s\n", why)
	return nil
}

// negotiatePersonal leaves out the default of personal models if coordinators are too old for it.
// Older nodes just serve the shared model.
func (s *Submission) negotiatePersonal(ctx context.Context, to Federation, stderr io.Writer) error {
	if !s.Spec.Personalise || s.file.Personalise != nil {
		return nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, protocol.PersonalModels.Version())
	if err == nil && !protocol.PersonalModels.In(fleet.Protocol) {
		s.Spec.Personalise = false
		fmt.Fprintf(stderr, "choir: nodes will serve the shared model as it is, because the "+
			"coordinators have agreed on protocol %d; upgrade all of them\n",
			protocol.Of(fleet.Protocol))
	}
	return err
}

// outdatedReason says what keeps the job from using a feature and how to fix that, or returns "".
// Nodes outside where count, too, because they serve the job's releases.
func (s *Submission) outdatedReason(
	ctx context.Context, to Federation, f protocol.Feature,
) (string, error) {
	named := s.file.Protocol
	if named > 0 && !f.In(named) {
		return fmt.Sprintf("its file says protocol: %d; remove that key", named), nil
	}
	fleet, err := to.NodesBelowProtocol(ctx, f.Version())
	switch {
	case err != nil:
		return "", err
	case !f.In(fleet.Protocol):
		return fmt.Sprintf("the coordinators have agreed on protocol %d; upgrade all of them",
			protocol.Of(fleet.Protocol)), nil
	case fleet.OlderCount == 0 || named > 0:
		return "", nil
	}
	names := strings.Join(fleet.OlderNodes, ", ")
	if more := int(fleet.OlderCount) - len(fleet.OlderNodes); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("these nodes were last seen with an older program: %s; "+
		"upgrade or revoke them, or set protocol: %d to train and release without them",
		names, f.Version()), nil
}
