package jobfile

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/traffic"
	"choir.example/internal/present/format"
	"choir.example/model"
)

// TrafficNote returns an estimate of each node's network traffic per training round. The note
// suggests the adaptive codec if that would shorten the transfers by seconds. The result is "" if
// the job has no rounds or its model is not known yet.
func (s *Submission) TrafficNote() string {
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil || s.Spec.Rounds == 0 {
		return ""
	}
	c := traffic.Of(j)
	note := fmt.Sprintf("per round, each node downloads about %s and uploads about %s",
		format.Bytes(c.Down), format.Bytes(c.Up))
	if c.UpperBound {
		note = fmt.Sprintf("per round, each node downloads about %s and uploads at most %s",
			format.Bytes(c.Down), format.Bytes(c.Up))
	}
	if c.First > c.Down {
		note += fmt.Sprintf(", after an initial download of %s", format.Bytes(c.First))
	}
	if m, err := model.DecodeAny(s.Model); err == nil && m.External != nil {
		if own := traffic.OfModel(j, m); 4*(own.Down+own.Up) > 5*(c.Down+c.Up) {
			note += fmt.Sprintf("; but this model is not fully compressible, so a node may download %s "+
				"and upload %s; see docs/explanation/compression.md#your-own-model",
				format.Bytes(own.Down), format.Bytes(own.Up))
		}
	}
	if coded, ok := s.withCodec(); ok && traffic.BenefitsFromCodec(j) {
		c = traffic.Of(coded)
		note += fmt.Sprintf("; with compression: {codec: adaptive} it would download %s and upload "+
			"at most %s",
			format.Bytes(c.Down), format.Bytes(c.Up))
	}
	return note
}

// withCodec returns the job with the adaptive codec enabled. `ok` is false if the job file chooses
// its own compression, or has settings that are incompatible with the codec.
func (s *Submission) withCodec() (_ jobspec.Job, ok bool) {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || s.file.SetsCompression() {
		return jobspec.Job{}, false
	}
	coded := s.source
	// Copy the resolved privacy settings, so that the noise level does not have to be calibrated
	// again.
	coded.file.Privacy = settings.Privacy
	coded.file.Compression.Codec = fedavg.CodecAdaptive
	spec, err := coded.resolve()
	if err != nil {
		return jobspec.Job{}, false
	}
	j, err := jobspec.Parse(spec, nil)
	return j, err == nil
}
