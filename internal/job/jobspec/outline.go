package jobspec

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// MaxSchema is the largest schema of a job, in bytes of JSON. It holds 65,536 ids of 44 bytes, and
// is submitted in one message.
const MaxSchema = 3 << 20

// Outline changes a specification for the log and for tasks, to name its schema as a blob. It
// keeps what the log's rules need: the kind of the label, and the encoders.
func Outline(spec *choirv1.JobSpec) error {
	s, err := schemas.ParseSchema(spec.Schema)
	if err != nil {
		return err
	}
	label := schemas.Schema{Name: s.Name, Unit: s.Unit, Label: s.Label,
		Columns: []schemas.Column{{Name: s.Label, Kind: s.LabelColumn().Kind}}}
	for _, c := range s.Columns {
		if c.Digest != "" && !IsQuery(spec) {
			label.Columns = append(label.Columns,
				schemas.Column{Name: c.Name, Kind: c.Kind, Encoder: c.Encoder, Digest: c.Digest, Dim: c.Dim})
		}
	}
	id := blob.ID(spec.Schema)
	spec.Schema, spec.SchemaBlob = label.Encode(), id[:]
	spec.Protocol = max(spec.Protocol, protocol.LargeJobs.Version())
	return nil
}

// IsOutline reports whether a specification needs Fill before it can be parsed.
func IsOutline(spec *choirv1.JobSpec) bool { return len(spec.GetSchemaBlob()) > 0 }

// Fill gives an outline the schema that it names.
func Fill(spec *choirv1.JobSpec, schema []byte) { spec.Schema, spec.SchemaBlob = schema, nil }
