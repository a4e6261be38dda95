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

// withDefaultCodec returns the job's specification with the adaptive codec enabled. That codec is
// the default way to compress updates. ok is false if this default does not apply to the job or
// conflicts with another setting.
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

// protectRunningStats adjusts the compression settings so that an external model's running
// statistics stay precise. Running statistics are values such as the means and variances of batch
// normalisation. It returns false if no settings can keep them precise.
func (s *source) protectRunningStats(coded *fedavg.Settings) bool {
	if s.external != nil {
		return coded.FitTo(s.external) == nil && (len(coded.Running) == 0 || !coded.Privacy.Protects())
	}
	// The job has no external model file, so choir cannot tell which parameters are running
	// statistics. That is a problem only for a job that starts from a release of an external model.
	// Allow such a job to use the adaptive codec if the release used it too, or if the settings
	// already list the running statistics.
	return s.start == nil || !s.start.Architecture.IsExternal() || job.HasCodec(s.start) ||
		len(coded.Running) > 0
}

// negotiateCodec turns off the default compression of updates (the adaptive codec) if a node or a
// coordinator is too old to support it.
func (s *Submission) negotiateCodec(ctx context.Context, to Federation, stderr io.Writer) error {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || !job.HasCodec(settings) || s.setsCompression() {
		return err
	}
	why, err := s.outdatedReason(ctx, to, protocol.UpdateCodec)
	// `why` explains why the protocol version is too old. For a job with the default training
	// settings, negotiateProtocol prints the same explanation later, so do not print it here.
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

// keepCodec is called when a job file updates an existing job, whose specification is `present`.
// Unless the file sets compression, the adaptive codec stays enabled or disabled as before.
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

// CompressionNote describes any compression that the job uses by default, although the job file
// does not request it. It returns "" if there is none.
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
