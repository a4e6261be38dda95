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

// readExternal replaces an external architecture by what coordinators need to know of it, and
// returns the model's file without its frozen tensors. There is no file for other architectures,
// nor for a job that starts from a release.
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

// decideImport gives an external model variants if choir can run it, and otherwise says why not.
func (s *source) decideImport(
	j *job.Description, m model.Model, view *schemas.Schema, stderr io.Writer,
) {
	if view == nil || j.Publish == jobspec.PublishNone {
		return
	}
	m.Schema = view
	if _, err := m.Native(); err != nil {
		fmt.Fprintf(stderr, "%s: releases get no int8 and no student, and nodes need the trainer to "+
			"answer: %v\n", s.path, err)
		return
	}
	s.imported = true
	if j.Protocol > 0 && !protocol.ImportedModels.In(j.Protocol) {
		s.withoutImport(stderr, fmt.Sprintf("its file says protocol: %d; remove that key", j.Protocol))
	}
}

// withoutImport takes the variants from an external model, for a reason that names the cure.
func (s *source) withoutImport(stderr io.Writer, why string) {
	s.imported = false
	fmt.Fprintf(stderr, "%s: releases get no int8 and no student, because %s\n", s.path, why)
}

// negotiateImport takes the variants from an external model if they need more than the federation
// has.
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
			why = "the release that the job starts from has none; leave start out to get them"
		}
	}
	if why == "" || err != nil {
		return err
	}
	s.withoutImport(stderr, why)
	s.Spec, err = s.resolve()
	return err
}
