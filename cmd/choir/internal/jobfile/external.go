package jobfile

import (
	"fmt"
	"io"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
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
	j.TrainerCode = m.External.CodeSpec()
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
	if view == nil || j.Publish == jobspec.PublishNone || view.Problem() == schemas.Texts {
		return
	}
	m.Schema = view
	if _, err := m.Native(); err != nil {
		fmt.Fprintf(stderr, "%s: choir cannot run this model natively, so releases will have no int8 "+
			"or student variants, and nodes need the trainer to predict: %v\n", s.path, err)
		return
	}
	s.imported = true
}
