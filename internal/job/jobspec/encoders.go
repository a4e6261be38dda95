package jobspec

import (
	"bytes"
	"encoding/hex"
	"encoding/json"

	choirv1 "choir.example/proto/choir/v1"
)

// Encoder is the pretrained encoder of a column.
type Encoder struct {
	Column string
	Name   string
	Blob   [32]byte
}

// Encoders returns the pretrained encoders that a job's schema refers to by digest. It returns nil
// for a query. It also works on a specification whose schema has been shortened by Outline.
//
// The coordinators' replicated state machine uses the result, which must therefore be the same in
// every version of choir. For that reason, Encoders reads only three keys of each column: name,
// encoder and digest.
func Encoders(spec *choirv1.JobSpec) (all []Encoder) {
	if !bytes.Contains(spec.GetSchema(), []byte(`"digest"`)) || IsQuery(spec) {
		return nil
	}
	var s struct {
		Columns []struct{ Name, Encoder, Digest string }
	}
	if json.Unmarshal(spec.Schema, &s) != nil {
		return nil // A malformed schema is reported when the job is validated, so it needs no error here.
	}
	for _, c := range s.Columns {
		if id, err := hex.DecodeString(c.Digest); err == nil && len(id) == 32 {
			all = append(all, Encoder{c.Name, c.Encoder, [32]byte(id)})
		}
	}
	return all
}
