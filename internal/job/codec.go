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

// SetsCompression reports whether the job sets any compression key other than histograms. Such a
// job has chosen between the adaptive codec and a fixed quantisation grid, so the default codec
// does not apply.
func (d *Description) SetsCompression() bool {
	return d.Compression != fedavg.Compression{Histograms: d.Compression.Histograms}
}

// SetExactHistograms makes the default of compression.histograms explicit: for a tree model that
// does not set the key, it sets it to exact. This is needed because job specifications omit that
// value.
func SetExactHistograms(s *fedavg.Settings) {
	if s.Architecture.Name == model.TreesName {
		s.Compression.Histograms = cmp.Or(s.Compression.Histograms, family.ExactHistograms)
	}
}

// IsPrivateAndMasked reports whether a job uses both differential privacy and secure aggregation.
// Such a job does not use the adaptive codec by default. With that codec a round's sum can
// overflow, and the round is then void but has still spent privacy budget.
func IsPrivateAndMasked(s *fedavg.Settings) bool {
	return s.Privacy.Protects() && mechanism.MasksOf(s.Privacy).On
}

// defaultsToCodec reports whether the job uses the adaptive codec by default. The number of rounds
// must already be set. The argument is true if an earlier version of the job used the codec. The
// job then keeps the codec even if it saves no traffic.
func (d *Description) defaultsToCodec(had bool) bool {
	// The codec saves nothing if a masked job has only one round. The first masked updates of a run
	// are sent exactly, and a count-based model is downloaded in full.
	single := d.Rounds == 1 && (d.Every == 0 || d.FamilyPart().Rounds == 1)
	saves := d.Rounds > 0 && !(single && mechanism.MasksOf(d.Privacy).On)
	return (saves || had) && !IsPrivateAndMasked(&d.Settings)
}
