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

// withDefaultCodec returns the job with the codec as its default. ok is false if it gets none that
// way, also because another of its settings refuses the codec.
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

// protectRunningStats keeps a trainer's running statistics off the codec's coarse grids, and
// reports whether it could.
func (s *source) protectRunningStats(coded *fedavg.Settings) bool {
	if s.external != nil {
		return coded.FitTo(s.external) == nil && (len(coded.Running) == 0 || !coded.Privacy.Protects())
	}
	// without the model's file, only the earlier job can tell where they are
	return s.start == nil || !s.start.Architecture.IsExternal() || job.HasCodec(s.start) ||
		len(coded.Running) > 0
}

// negotiateCodec leaves out the default of the codec if a node or a coordinator is too old for it.
func (s *Submission) negotiateCodec(ctx context.Context, to Federation, stderr io.Writer) error {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || !job.HasCodec(settings) || s.setsCompression() {
		return err
	}
	why, err := s.outdatedReason(ctx, to, protocol.UpdateCodec)
	reportedLater := why != "" && s.file.HasDefaultSettings() // by negotiateProtocol
	if why == "" && err == nil && settings.Privacy.Protects() {
		why, err = unsupportedReason(ctx, to, protocol.PrivateCodec, s.file.Protocol,
			"no fine rounding for private updates", "")
	}
	if why == "" || err != nil {
		return err
	}
	if !reportedLater {
		fmt.Fprintf(stderr, "choir: the job gets no codec, because %s\n", why)
	}
	s.codecMayBeDefault = false
	s.Spec, err = s.resolve()
	return err
}

// keepCodec leaves a job its choice of the codec, unless the file that updates it names a
// compression.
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

// CompressionNote names the compression that the job has although its file does not ask for it. It
// is empty if there is none.
func (s *Submission) CompressionNote() string {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil {
		return ""
	}
	const note = "by default the job gets compression: {%s}; {%s} switches that off"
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
