package jobspec

import (
	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
	choirv1 "choir.example/proto/choir/v1"
)

// MasksDevices reports whether the job uses secure aggregation among devices.
func (d Declared) MasksDevices() bool { return d.Devices && d.Masks.On }

// UsesRowsOnce reports whether a device adds each row to at most one masked sum of this kind. No
// two such sums have a row in common, so a round may be unmasked in several attempts, and its
// result is their total.
func (d Declared) UsesRowsOnce(kind choirv1.RoundKind) bool {
	return d.MasksDevices() && kind != choirv1.RoundKind_ROUND_KIND_TRAIN
}

// checkMaskedDevices rejects the settings under which a device would add the same values to
// several masked sums. Shops can hide such values in fixed sets, but devices cannot.
func (d Declared) checkMaskedDevices(spec *choirv1.JobSpec) error {
	const (
		repeats = " is masked, but with population: devices, %s would repeat between sums over " +
			"different devices, which can reveal one device; %s"
		unevaluated = " does not apply to a masked job with population: devices, because its " +
			"training rounds are not evaluated; remove it, and set rounds"
	)
	switch {
	case !d.MasksDevices():
	case d.Family.FixedGroups:
		return setting.Errorf("privacy.updates", repeats, "the histograms of trees",
			"remove architecture to train a network, or set updates: plain")
	case d.Family.Recounts || !d.Family.Has(capability.Gradients):
		return setting.Errorf("privacy.updates", repeats, "counts",
			"train a network (for a recommender, set recommend: neural), or set updates: plain")
	case d.deterministic:
		return setting.Errorf("privacy.updates", repeats, "full-batch gradients",
			"remove the strategy fedsgd and the optimiser gd")
	case spec.Patience > 0:
		return setting.Errorf("stop_early", unevaluated)
	case ReleasesBest(spec):
		return setting.Errorf("release", unevaluated)
	}
	return nil
}
