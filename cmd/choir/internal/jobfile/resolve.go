package jobfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// resolve returns the validated job specification, with today's defaults.
func (s *source) resolve() (*choirv1.JobSpec, error) {
	basis := s.basis(s.schema)
	if spec, ok := s.withDefaultCodec(basis); ok {
		return spec, nil
	}
	return s.specOf(s.file.Complete(basis))
}

// basis returns what the job's defaults depend on, if the job has the given schema.
func (s *source) basis(schema *schemas.Schema) job.Basis {
	return job.Basis{Schema: schema, Start: s.start, Lines: s.lines, Tails: true,
		Coarse: !s.experiment}
}

// stateProtocol records the protocol version that a job's nodes need.
func stateProtocol(spec *choirv1.JobSpec) {
	spec.Protocol = max(spec.Protocol, protocol.Floor, state.SpecNeeds(spec))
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
	spec.Differences = !s.experiment && jobspec.CanUseDifferences(spec)
	stateProtocol(spec)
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
	// CountNodes returns the number of enrolled nodes.
	CountNodes(context.Context) (uint32, error)
	// JobSchema returns a job's whole schema, or nil if it has none.
	JobSchema(context.Context, *choirv1.JobSpec) (*schemas.Schema, error)
	// ReleaseWithSettings returns a release including its training settings. It returns nil if the
	// release does not exist.
	ReleaseWithSettings(context.Context, *choirv1.ReleaseRef) (*choirv1.Release, error)
}

// inheritRelease gives a job the architecture and inputs of the release that it starts from.
func (s *Submission) inheritRelease(ctx context.Context, from Federation, stderr io.Writer) error {
	if s.Spec.Start == nil {
		return nil
	}
	rel, err := from.ReleaseWithSettings(ctx, s.Spec.Start)
	if err != nil || len(rel.GetAlgorithm()) == 0 {
		// A job cannot start from a release without settings. The coordinator says why.
		return err
	}
	if err := s.inheritAdapter(rel, stderr); err != nil {
		return err
	}
	s.start, err = jobspec.Settings(&choirv1.JobSpec{Name: rel.Job, Algorithm: rel.Algorithm})
	if err != nil {
		return usererr.WithHint(fmt.Errorf("start: %w", err), "upgrade choir on this machine")
	}
	if s.imported && len(rel.Variants) == 1 {
		s.imported = false
		fmt.Fprintf(stderr, "%s: releases will have no int8 or student variants because the job's "+
			"starting release has no such variants; to get them, remove the start key from the job "+
			"file\n", s.path)
	}
	if s.Spec, err = s.resolve(); err != nil {
		return err
	}
	// Start from the release whose settings were inherited, even if a newer one is published in the
	// meantime.
	s.Spec.Start.Version = rel.Version
	return nil
}
