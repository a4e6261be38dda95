package jobfile

import (
	"context"
	"fmt"
	"io"

	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// withDefaultCodec returns the job's specification with the adaptive codec enabled by default. ok
// is false if that default does not apply to the job or conflicts with another setting.
func (s *source) withDefaultCodec(b job.Basis) (_ *choirv1.JobSpec, ok bool) {
	named := s.file.Protocol
	if !s.codecMayBeDefault || s.setsCompression() || named > 0 && !protocol.UpdateCodec.In(named) {
		return nil, false
	}
	b.Codec, b.HadCodec = true, s.hadCodec
	d := s.file.Complete(b)
	if !job.HasCodec(&d.Settings) || !s.protectRunningStats(&d.Settings) {
		return nil, false
	}
	spec, err := s.specOf(d)
	return spec, err == nil
}

func (s *source) setsCompression() bool { return s.file.SetsCompression() }

// protectRunningStats exempts the running statistics of an external model, such as those of batch
// normalisation, from the codec's coarse quantisation. It reports whether that is possible.
func (s *source) protectRunningStats(coded *fedavg.Settings) bool {
	if s.external != nil {
		return coded.FitTo(s.external) == nil && (len(coded.Running) == 0 || !coded.Privacy.Protects())
	}
	// There is no model file that shows which parameters are running statistics. A job that starts
	// from an external model's release can get this information only from the release's settings.
	return s.start == nil || !s.start.Architecture.IsExternal() || job.HasCodec(s.start) ||
		len(coded.Running) > 0
}

// negotiateCodec disables the default codec if a node or a coordinator is too old to support it.
func (s *Submission) negotiateCodec(ctx context.Context, to Federation, stderr io.Writer) error {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || !job.HasCodec(settings) || s.setsCompression() {
		return err
	}
	why, err := s.outdatedReason(ctx, to, protocol.UpdateCodec)
	// negotiateProtocol will print the reason
	reportedLater := why != "" && s.file.HasDefaultSettings()
	if why == "" && err == nil && settings.Privacy.Protects() {
		why, err = unsupportedReason(ctx, to, protocol.PrivateCodec, s.file.Protocol,
			"fine quantisation of private updates", "")
	}
	if why == "" || err != nil {
		return err
	}
	if !reportedLater {
		fmt.Fprintf(stderr, "choir: the job will not use the adaptive codec because %s\n", why)
	}
	s.codecMayBeDefault = false
	s.Spec, err = s.resolve()
	return err
}

// keepCodec keeps the existing job's codec setting, unless the new job file sets compression.
func (s *Submission) keepCodec(present *choirv1.JobSpec) error {
	settings, err := jobspec.Settings(present)
	if err != nil || s.setsCompression() {
		return err
	}
	s.hadCodec = job.HasCodec(settings)
	switch s.codecMayBeDefault = s.hadCodec; {
	case !s.codecMayBeDefault:
		s.file.Compression.Codec = job.NoCodec
	case job.IsPrivateAndMasked(settings):
		s.file.Compression.Codec = fedavg.CodecAdaptive
	}
	return nil
}

// CompressionNote describes the compression that the job uses by default, without its file asking
// for it. It returns "" if no such default applies.
func (s *Submission) CompressionNote() string {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil {
		return ""
	}
	const note = "the job uses compression: {%s} by default; set {%s} to disable it"
	codec := job.HasCodec(settings) && s.file.Compression.Codec == ""
	coarse := isCoarse(s.Spec) && s.file.Compression.Histograms == ""
	switch {
	case codec && coarse:
		return fmt.Sprintf(note, "codec: adaptive, histograms: coarse", "codec: none")
	case codec:
		return fmt.Sprintf(note, "codec: adaptive", "codec: none")
	case coarse:
		return fmt.Sprintf(note, "histograms: coarse", "histograms: exact")
	}
	return ""
}
