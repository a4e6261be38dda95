package jobspec

import (
	"errors"

	"choir.example/internal/eval/difference"
	"choir.example/internal/job/capability"
	choirv1 "choir.example/proto/choir/v1"
)

// CanUseDifferences reports whether a job may set JobSpec.differences: it trains a network under
// masks, and each node can compare that network with a constant prediction. spec has its whole
// schema.
func CanUseDifferences(spec *choirv1.JobSpec) bool {
	schema, err := Schema(spec)
	return err == nil && difference.Supports(schema) && Declare(spec).trainsMaskedNetwork()
}

// NeedsCompleteSets reports whether a masked job can train or release only with complete fixed
// sets. Other jobs need one only for their first statistics.
func (d Declared) NeedsCompleteSets() bool { return d.NeedsSets() && !d.Differences }

func (d Declared) trainsMaskedNetwork() bool {
	return d.NeedsSets() && d.Family.Has(capability.Gradients) && !d.FixedGroups && !d.Family.Recounts
}

// sumsDifferences reports whether a round's groups sum nothing but differences.
func (d Declared) sumsDifferences(kind choirv1.RoundKind) bool {
	return d.Differences && kind == choirv1.RoundKind_ROUND_KIND_EVALUATE
}

// MayUnmaskAgain reports whether a round may have another attempt after its sum may have been
// unmasked. Differences may be summed with and without a node, and devices never send a row twice.
func (d Declared) MayUnmaskAgain(kind choirv1.RoundKind) bool {
	return d.sumsDifferences(kind) || d.UsesRowsOnce(kind)
}

// Differences returns the layout of the differences in a round.
func (j Job) Differences(kind choirv1.RoundKind, candidates int) difference.Layout {
	switch {
	case !j.Declared.Differences || kind == choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return difference.Layout{}
	case kind == choirv1.RoundKind_ROUND_KIND_TRAIN:
		return difference.Layout{Models: 1}
	}
	return difference.Layout{Models: candidates, Reviews: j.Review.Models}
}

func (j Job) checkDifferences(spec *choirv1.JobSpec) error {
	if spec.Differences && !(j.Declared.Differences && difference.Supports(j.Schema)) {
		return errors.New("only a masked network with a constant baseline can decide by differences")
	}
	return nil
}
