package jobspec

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	choirv1 "choir.example/proto/choir/v1"
)

// MaxSchema is the maximum size of a job's schema, in bytes of JSON. That is enough for 65,536 ids
// of 44 bytes each, and small enough to be submitted in one message.
const MaxSchema = 3 << 20

// Outline shortens a job specification in place, so that a large schema is not copied into the
// replicated log and into every task. The result, called an outline, refers to the full schema by
// its blob ID. It keeps only the parts of the schema that the coordinators' state machine needs:
// the kind of the label, the pretrained encoders, and the roles of an event log.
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
		if (c.Session || c.Event || c.Search) && !IsQuery(spec) { // TaskKind reads these roles
			label.Columns = append(label.Columns, schemas.Column{Name: c.Name, Kind: c.Kind,
				Session: c.Session, Event: c.Event, Search: c.Search})
		}
	}
	id := blob.ID(spec.Schema)
	spec.Schema, spec.SchemaBlob = label.Encode(), id[:]
	// Raising it to the floor would turn a stored job's unchanged settings into an update.
	spec.Protocol = max(spec.Protocol, outlineNeeds)
	return nil
}

// IsOutline reports whether a specification refers to its schema by blob ID. Such a specification
// must be passed to Fill before it can be parsed.
func IsOutline(spec *choirv1.JobSpec) bool { return len(spec.GetSchemaBlob()) > 0 }

// Fill reverses Outline. It puts the full schema back into the specification, and removes the
// schema's blob ID.
func Fill(spec *choirv1.JobSpec, schema []byte) { spec.Schema, spec.SchemaBlob = schema, nil }
