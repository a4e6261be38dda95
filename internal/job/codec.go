package job

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// NoCodec is the value of compression.codec that switches the default off.
const NoCodec = "none"

// HasCodec reports whether settings have the adaptive codec.
func HasCodec(s *fedavg.Settings) bool { return s.Compression.Codec == fedavg.CodecAdaptive }

// SetsCompression reports whether the job chooses between the codec and fixed grids.
func (d *Description) SetsCompression() bool {
	return d.Compression != fedavg.Compression{Histograms: d.Compression.Histograms}
}

// SetExactHistograms names the exact histograms of trees, which a specification leaves out.
func SetExactHistograms(s *fedavg.Settings) {
	if s.Architecture.Name == model.TreesName {
		s.Compression.Histograms = cmp.Or(s.Compression.Histograms, family.ExactHistograms)
	}
}

// IsPrivateAndMasked reports whether a job has both differential privacy and masks. Such a job gets
// the codec only by name: a round whose sum wraps is void, and its budget is spent all the same.
func IsPrivateAndMasked(s *fedavg.Settings) bool {
	return s.Privacy.Protects() && mechanism.MasksOf(s.Privacy).On
}

// defaultsToCodec reports whether the codec is a default for a job whose length is known. A job
// that had the codec keeps it even where it saves nothing.
func (d *Description) defaultsToCodec(had bool) bool {
	// a run's first masked updates are exact, and counts go down whole
	single := d.Rounds == 1 && (d.Every == 0 || d.FamilyPart().Rounds == 1)
	saves := d.Rounds > 0 && !(single && mechanism.MasksOf(d.Privacy).On)
	return (saves || had) && !IsPrivateAndMasked(&d.Settings)
}
