package state

import (
	"encoding/hex"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// EncoderBlobs returns the files of a job's encoders.
func EncoderBlobs(spec *choirv1.JobSpec) (ids []Digest) {
	for _, e := range jobspec.Encoders(spec) {
		if !slices.Contains(ids, Digest(e.Blob)) {
			ids = append(ids, e.Blob)
		}
	}
	return ids
}

// encoderTerms returns a job's encoders as its terms name them.
func encoderTerms(spec *choirv1.JobSpec) (all []audit.Encoder) {
	for _, e := range jobspec.Encoders(spec) {
		all = append(all,
			audit.Encoder{Column: e.Column, Name: e.Name, Digest: hex.EncodeToString(e.Blob[:])})
	}
	return all
}
