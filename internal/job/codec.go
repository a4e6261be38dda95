package job

import (
	"cmp"

	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// NoCodec is the value of the job file key compression.codec that turns off the adaptive
// quantisation of updates, which is otherwise the default.
const NoCodec = "none"

// HasCodec reports whether the settings use the adaptive codec, which adapts the quantisation grid
// to the magnitude of the updates in each round.
func HasCodec(s *fedavg.Settings) bool { return s.Compression.Codec == fedavg.CodecAdaptive }

// SetsCompression reports whether the job has any `compression` setting other than `histograms`.
// Such a job has chosen how its updates are quantised, so it does not get the adaptive codec by
// default.
func (d *Description) SetsCompression() bool {
	return d.Compression != fedavg.Compression{Histograms: d.Compression.Histograms}
}

// SetExactHistograms sets an empty compression.histograms setting to "exact" for a tree model. A
// job specification omits this setting when it is "exact", so call this function after reading
// settings from a specification.
func SetExactHistograms(s *fedavg.Settings) {
	if s.Architecture.Name == model.TreesName {
		s.Compression.Histograms = cmp.Or(s.Compression.Histograms, family.ExactHistograms)
	}
}

// isPrivateAndMasked reports whether a job uses both differential privacy and secure aggregation.
// By default, such a job does not use adaptive quantisation (the adaptive codec), which can make a
// round's sum overflow. A round that overflows produces no model, but still spends privacy budget.
func isPrivateAndMasked(s *fedavg.Settings) bool {
	return s.Privacy.Protects() && mechanism.MasksOf(s.Privacy).On
}

// defaultsToCodec reports whether the job should use adaptive quantisation (the adaptive codec) by
// default. d.Rounds must already be set.
func (d *Description) defaultsToCodec() bool {
	// The adaptive codec saves no traffic in a masked job with only one round. It cannot shrink the
	// uploads, because a run's first masked updates are always sent at full precision. It cannot
	// shrink the downloads either, because a model that consists of counts is always downloaded in
	// full.
	single := d.Rounds == 1 && (d.Every == 0 || d.FamilyPart().Rounds == 1)
	saves := d.Rounds > 0 && !(single && mechanism.MasksOf(d.Privacy).On)
	return saves && !isPrivateAndMasked(&d.Settings) && !mechanism.Central(d.Privacy)
}
