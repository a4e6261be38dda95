package jobfile

import (
	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/model"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// ownData describes the examples of trainers that have their own. choir sees none of them, and
// takes their sums for those of classes.
func ownData() *choirv1.Examples { return &choirv1.Examples{Input: []uint32{1}, Outputs: 2} }

// readExternal replaces an external architecture by what coordinators need to know of it, and
// returns the model's file without its frozen tensors. There is no file for other architectures,
// nor for a job that starts from a release. schema may be nil.
func (j *File) readExternal(path string, schema *data.Schema) ([]byte, error) {
	if j.Architecture.Name != model.ExternalName {
		return nil, nil
	}
	input, outputs := []int{1}, int(ownData().Outputs)
	if schema != nil {
		input, outputs = schema.Input(), schema.Classes()
	}
	yamlfile.ResolvePaths(path, &j.Architecture.Model)
	m, err := j.Architecture.ReadExternal(j.Head, input, outputs, schema)
	if err != nil {
		return nil, err
	}
	if err := j.FitTo(m.External); err != nil {
		return nil, err
	}
	if j.Architecture = m.Network.Architecture(); j.Start != "" {
		return nil, nil
	}
	return m.Encode()
}
