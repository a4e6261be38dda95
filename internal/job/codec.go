package job

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// NoCodec is the value of compression.codec that disables the default codec.
const NoCodec = "none"

// HasCodec reports whether the settings use the adaptive codec.
func HasCodec(s *fedavg.Settings) bool { return s.Compression.Codec == fedavg.CodecAdaptive }

// SetsCompression reports whether the job sets any compression key other than histograms, and so
// makes its own choice between the adaptive codec and a fixed quantisation grid.
func (d *Description) SetsCompression() bool {
	return d.Compression != fedavg.Compression{Histograms: d.Compression.Histograms}
}

// SetExactHistograms sets compression.histograms to exact for a tree model that has no value for
// it. Specifications omit that value.
func SetExactHistograms(s *fedavg.Settings) {
	if s.Architecture.Name == model.TreesName {
		s.Compression.Histograms = cmp.Or(s.Compression.Histograms, family.ExactHistograms)
	}
}

// IsPrivateAndMasked reports whether a job uses both differential privacy and secure aggregation.
// Such a job uses the adaptive codec only on request, because a round whose sum overflows is void
// but still spends its privacy budget.
func IsPrivateAndMasked(s *fedavg.Settings) bool {
	return s.Privacy.Protects() && mechanism.MasksOf(s.Privacy).On
}

// defaultsToCodec reports whether the job uses the adaptive codec by default. The number of rounds
// must already be set. had is true if an earlier version of the job used the codec; the job then
// keeps it even if it saves no traffic.
func (d *Description) defaultsToCodec(had bool) bool {
	// The codec saves nothing in a single masked round: a run's first masked updates are exact, and
	// a counts model is downloaded in full.
	single := d.Rounds == 1 && (d.Every == 0 || d.FamilyPart().Rounds == 1)
	saves := d.Rounds > 0 && !(single && mechanism.MasksOf(d.Privacy).On)
	return (saves || had) && !IsPrivateAndMasked(&d.Settings)
}
