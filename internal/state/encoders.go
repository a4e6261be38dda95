package state

import (
	"encoding/hex"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// EncoderBlobs returns the blob digests of a job's text encoders, without duplicates.
func EncoderBlobs(spec *choirv1.JobSpec) (ids []Digest) {
	for _, e := range jobspec.Encoders(spec) {
		if !slices.Contains(ids, Digest(e.Blob)) {
			ids = append(ids, e.Blob)
		}
	}
	return ids
}

// encoderTerms returns a job's text encoders in the form used in the job's terms.
func encoderTerms(spec *choirv1.JobSpec) (all []audit.Encoder) {
	for _, e := range jobspec.Encoders(spec) {
		all = append(all,
			audit.Encoder{Column: e.Column, Name: e.Name, Digest: hex.EncodeToString(e.Blob[:])})
	}
	return all
}
