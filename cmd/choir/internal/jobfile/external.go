package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// readExternal reads the model file of an external architecture, and replaces j.Architecture with
// the description that coordinators need. It returns the model file without its frozen tensors. It
// returns nil for other architectures, and for a job that starts from a release.
func (s *source) readExternal(j *job.Description, stderr io.Writer) ([]byte, error) {
	path, schema := s.path, s.schema
	if j.Architecture.Name != model.ExternalName {
		return nil, nil
	}
	input, outputs := []int{1}, int(job.TrainerDataSchema().Outputs)
	if schema != nil {
		view, err := jobspec.View(&j.Settings, schema)
		if err != nil {
			return nil, err
		}
		input, outputs, schema = view.Input(), view.Classes(), view
	}
	yamlfile.ResolvePaths(path, &j.Architecture.Model)
	m, err := j.Architecture.ReadExternal(j.Head, input, outputs, schema)
	if err != nil {
		return nil, err
	}
	if err := j.FitTo(m.External); err != nil {
		return nil, err
	}
	s.external = m.External
	s.decideImport(j, *m, schema, stderr)
	j.Architecture = m.Network.Architecture()
	if j.Start != "" {
		return nil, nil
	}
	return m.Encode()
}

// decideImport decides whether the releases of an external model get variants, such as int8. They
// do if choir can run the model itself, without the trainer. Otherwise decideImport prints the
// reason.
func (s *source) decideImport(
	j *job.Description, m model.Model, view *schemas.Schema, stderr io.Writer,
) {
	if view == nil || j.Publish == jobspec.PublishNone || schemas.HasTextLabel(view) {
		return
	}
	m.Schema = view
	if _, err := m.Native(); err != nil {
		fmt.Fprintf(stderr, "%s: choir cannot run this model natively, so releases will have no int8 "+
			"or student variants, and nodes need the trainer to predict: %v\n", s.path, err)
		return
	}
	s.imported = true
	if j.Protocol > 0 && !protocol.ImportedModels.In(j.Protocol) {
		s.withoutImport(stderr, fmt.Sprintf("the job file sets protocol: %d; remove that key",
			j.Protocol))
	}
}

// withoutImport disables the variants of an external model and prints a note. `why` is the part of
// the note that gives the reason and the fix.
func (s *source) withoutImport(stderr io.Writer, why string) {
	s.imported = false
	fmt.Fprintf(stderr, "%s: releases will have no int8 or student variants because %s\n", s.path, why)
}

// negotiateImport disables the variants of an external model if the federation is too old to
// support them, or if the starting release has no variants.
func (s *Submission) negotiateImport(
	ctx context.Context, to Federation, stderr io.Writer,
) (err error) {
	if !s.imported {
		return nil
	}
	why, err := s.outdatedReason(ctx, to, protocol.ImportedModels)
	if why == "" && err == nil && s.Spec.Start != nil {
		var rel *choirv1.Release
		if rel, err = to.ReleaseWithSettings(ctx, s.Spec.Start); len(rel.GetVariants()) == 1 {
			why = "the job's starting release has no such variants; to get them, remove the start key " +
				"from the job file"
		}
	}
	if why == "" || err != nil {
		return err
	}
	s.withoutImport(stderr, why)
	s.Spec, err = s.resolve()
	return err
}
