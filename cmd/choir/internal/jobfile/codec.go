package jobfile

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// withDefaultCodec returns the job's specification with the adaptive codec enabled. That codec is
// the default way to compress updates. ok is false if this default does not apply to the job or
// conflicts with another setting.
func (s *source) withDefaultCodec(b job.Basis) (_ *choirv1.JobSpec, ok bool) {
	if s.experiment || s.file.SetsCompression() {
		return nil, false
	}
	b.Codec = true
	d := s.file.Complete(b)
	if !job.HasCodec(&d.Settings) || !s.protectRunningStats(&d.Settings) {
		return nil, false
	}
	spec, err := s.specOf(d)
	if err != nil {
		return nil, false
	}
	// One step for all tensors can ruin a model whose scales are unknown.
	j, err := jobspec.Parse(spec, nil)
	return spec, err != nil || !j.IsOwnModel() || j.Tiles(2)
}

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

// CompressionNote describes any compression that the job uses by default, although the job file
// does not request it. It returns "" if there is none.
func (s *Submission) CompressionNote() string {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil {
		return ""
	}
	const note = "the job uses compression: {%s} by default; set {%s} to disable it"
	codec := job.HasCodec(settings) && s.file.Compression.Codec == ""
	coarse := settings.Compression.Histograms == family.CoarseHistograms &&
		s.file.Compression.Histograms == ""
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
