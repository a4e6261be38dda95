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

// SetExactHistograms sets compression.histograms to "exact" if the model consists of trees and the
// setting is empty. Call it on settings that were read from a job specification, because
// specifications omit this setting when it is "exact".
func SetExactHistograms(s *fedavg.Settings) {
	if s.Architecture.Name == model.TreesName {
		s.Compression.Histograms = cmp.Or(s.Compression.Histograms, family.ExactHistograms)
	}
}

// IsPrivateAndMasked reports whether a job uses both differential privacy and secure aggregation.
// Such a job does not use adaptive quantisation (the adaptive codec) by default, because a round's
// sum can then overflow. The round would produce no model, but would still spend privacy budget.
func IsPrivateAndMasked(s *fedavg.Settings) bool {
	return s.Privacy.Protects() && mechanism.MasksOf(s.Privacy).On
}

// defaultsToCodec reports whether the job should use adaptive quantisation (the adaptive codec) by
// default. d.Rounds must already be set. If `had` is true, an earlier version of the job used the
// codec, and the job keeps it even if it saves no network traffic.
func (d *Description) defaultsToCodec(had bool) bool {
	// The codec saves no traffic in a masked job with only one round. Uploads are not smaller,
	// because the first masked updates of a run are always sent at full precision. Downloads are
	// not smaller either, because a count-based model is always downloaded in full.
	single := d.Rounds == 1 && (d.Every == 0 || d.FamilyPart().Rounds == 1)
	saves := d.Rounds > 0 && !(single && mechanism.MasksOf(d.Privacy).On)
	return (saves || had) && !IsPrivateAndMasked(&d.Settings)
}
