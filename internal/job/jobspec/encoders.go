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

// Encoders returns the encoders that a job refers to by digest, or nil for a query. It also accepts
// the compact specification that Outline produces. Because the state machine uses the result,
// Encoders reads only three schema keys: name, encoder and digest.
func Encoders(spec *choirv1.JobSpec) (all []Encoder) {
	if !bytes.Contains(spec.GetSchema(), []byte(`"digest"`)) || IsQuery(spec) {
		return nil
	}
	var s struct {
		Columns []struct{ Name, Encoder, Digest string }
	}
	if json.Unmarshal(spec.Schema, &s) != nil {
		return nil // a malformed schema is rejected elsewhere
	}
	for _, c := range s.Columns {
		if id, err := hex.DecodeString(c.Digest); err == nil && len(id) == 32 {
			all = append(all, Encoder{c.Name, c.Encoder, [32]byte(id)})
		}
	}
	return all
}
