package jobfile

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/traffic"
	"choir.example/internal/present/format"
	"choir.example/internal/protocol"
)

// TrafficNote says what a training round costs each node, and suggests the adaptive codec where it
// would save seconds. It is empty for a job without rounds, or whose model is not known yet.
func (s *Submission) TrafficNote() string {
	j, err := jobspec.Parse(s.Spec, nil)
	if err != nil || s.Spec.Rounds == 0 {
		return ""
	}
	c := traffic.Of(j)
	note := fmt.Sprintf("a round costs each node about %s down and %s up",
		format.Bytes(c.Down), format.Bytes(c.Up))
	if c.UpperBound {
		note = fmt.Sprintf("a round costs each node about %s down, and up to %s up",
			format.Bytes(c.Down), format.Bytes(c.Up))
	}
	if c.First > c.Down {
		note += fmt.Sprintf(", after a first download of %s", format.Bytes(c.First))
	}
	if coded, ok := s.withCodec(); ok && traffic.BenefitsFromCodec(j) {
		c = traffic.Of(coded)
		note += fmt.Sprintf("; with compression: {codec: adaptive} it would be %s and at most %s",
			format.Bytes(c.Down), format.Bytes(c.Up))
	}
	return note
}

// withCodec returns the job with the adaptive codec, unless its file has chosen a compression or
// rules the codec out.
func (s *Submission) withCodec() (_ jobspec.Job, ok bool) {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || s.setsCompression() ||
		s.file.Protocol > 0 && !protocol.UpdateCodec.In(s.file.Protocol) {
		return jobspec.Job{}, false
	}
	coded := s.source
	coded.file.Privacy = settings.Privacy // its noise is planned already
	coded.file.Compression.Codec = fedavg.CodecAdaptive
	spec, err := coded.resolve()
	if err != nil {
		return jobspec.Job{}, false
	}
	j, err := jobspec.Parse(spec, nil)
	return j, err == nil
}
