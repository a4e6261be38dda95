package jobspec

import (
	"choir.example/internal/blob"
	"choir.example/internal/protocol"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// MaxSchema is the largest schema of a job, in bytes of JSON. It holds 65,536 ids of 44 bytes, and
// is submitted in one message.
const MaxSchema = 3 << 20

// Outline returns a specification for the log and for tasks, which names its schema as a blob. It
// keeps what the log's rules need: the kind of the label.
func Outline(whole *choirv1.JobSpec) (*choirv1.JobSpec, error) {
	s, err := data.ParseSchema(whole.Schema)
	if err != nil {
		return nil, err
	}
	label := data.Schema{Name: s.Name, Unit: s.Unit, Label: s.Label,
		Columns: []data.Column{{Name: s.Label, Kind: s.LabelColumn().Kind}}}
	spec, id := proto.CloneOf(whole), blob.ID(whole.Schema)
	spec.Schema, spec.SchemaBlob = label.Encode(), id[:]
	spec.Protocol = max(spec.Protocol, protocol.V3)
	return spec, nil
}

// IsOutline reports whether a specification needs Whole before it can be parsed.
func IsOutline(spec *choirv1.JobSpec) bool { return len(spec.GetSchemaBlob()) > 0 }

// Whole returns an outline with the schema that it names.
func Whole(outline *choirv1.JobSpec, schema []byte) *choirv1.JobSpec {
	spec := proto.CloneOf(outline)
	spec.Schema, spec.SchemaBlob = schema, nil
	return spec
}
