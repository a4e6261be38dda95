package fedavg

import (
	"cmp"
	"errors"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/model"
)

// Running statistics, such as those of BatchNorm, are measured rather than learnt. Sending them in
// the model delta could distort them. Server momentum could make variances negative. A small server
// learning rate or a narrow quantisation grid would make the statistics lag far behind the weights.
//
// Nodes therefore set the delta of these statistics to zero, and send the values in the update's
// list of scalars instead. Scalars have high precision and a wide range. A scalar's mean or median
// always lies within the range of the values that the nodes sent.

// FitTo adapts the settings to an external model that has running statistics, such as those of
// BatchNorm. If the strategy, rule or compression would distort these statistics, FitTo sets
// s.Running so that the statistics are averaged separately. It returns an error if the distortion
// cannot be avoided.
//
// If there is no distortion, FitTo leaves s unchanged.
func (s *Settings) FitTo(e *model.External) error {
	running, name, grid := e.Running(), s.Strategy.Name, s.Compression.WithDefaults()
	defaults := Compression{}.WithDefaults()
	averages := cmp.Or(s.Strategy.ServerRate, 1) == 1 &&
		slices.Contains([]string{"", "fedavg", "fedsgd", "fedprox", "scaffold", "fedasync"}, name)
	separable := s.Privacy.Clip == 0 && name != "fedasync" && name != "fedbuff"
	const hint = `, or add "*.running_*" to architecture.personal`
	switch {
	case len(running) == 0:
	case separable && cmp.Or(s.Robust.Rule, "mean") != "mean":
		s.Running = running
	case averages && grid.Range == defaults.Range && grid.Bits == defaults.Bits:
	case separable:
		s.Running = running
	// With these settings, the running statistics must be sent in the model delta rather than
	// separately. That is safe here. The strategy only averages the deltas, and the quantisation
	// grid is wide enough for a variance's initial value of 1.
	case averages && grid.Range >= 1 && grid.Codec == "":
	case s.Privacy.Clip != 0:
		return setting.Errorf("privacy.clip", " cannot be combined with this strategy or compression: "+
			"clipping sends the model's running statistics (as in BatchNorm) with the parameter changes, "+
			"where they would be distorted; remove one of these settings"+hint)
	default:
		return setting.Errorf("strategy.name", " selects an asynchronous strategy, which would distort "+
			"running statistics with these settings; choose a synchronous strategy"+hint)
	}
	return nil
}

// checkRunningStats validates the parameter ranges that hold running statistics, such as those of
// BatchNorm. The ranges must be in ascending order and within the model. They are not allowed if
// updates are clipped, because running statistics are sent separately and would not be clipped.
func (a *Algorithm) checkRunningStats() error {
	if len(a.runningStats) > 0 && a.Clip > 0 {
		return errors.New("running statistics cannot be sent separately when privacy.clip is set, " +
			"because they would not be clipped")
	}
	at := 0
	for _, r := range a.runningStats {
		if r.From < at || r.To <= r.From || r.To > a.Size() {
			return setting.Errorf("running", " contains %v; expected ascending ranges within %d parameters",
				r, a.Size())
		}
		at = r.To
	}
	return nil
}

// scalarCount returns the number of the strategy's scalars plus the number of running statistics.
func (a *Algorithm) scalarCount() int {
	n := a.Strategy.Needs().Scalars
	if a.plan != nil {
		return n // tiles are precise enough for the statistics
	}
	for _, r := range a.runningStats {
		n += r.To - r.From
	}
	return n
}

// extractRunningStats copies the running statistics, such as those of BatchNorm, out of one chunk
// of trained parameters, so that they can be sent separately. It also sets their delta to zero. The
// chunk starts at the given parameter index.
func (c *externalEngine) extractRunningStats(at int, trained []float32) {
	l, kept := &c.local, c.runningStats
	for _, r := range c.a.runningStats {
		for k := max(r.From, at); k < min(r.To, at+len(trained)); k++ {
			kept[k-r.From] = float64(trained[k-at])
			if c.inPlace {
				l.Params[k] = 0
			} else {
				l.Params[k] = l.Global[k]
			}
		}
		kept = kept[r.To-r.From:]
	}
}

// checkRunningStats rejects a running statistic that is too large to send as a scalar.
func (c *externalEngine) checkRunningStats() error {
	if slices.ContainsFunc(c.runningStats, func(v float64) bool { return max(v, -v) > MaxScalar }) {
		return errors.New("a running statistic is outside ±2^22; scale down the model's inputs, or " +
			"lower the learning rate")
	}
	return nil
}

// combineRunningStats aggregates the cohort's running statistics and writes them to the next model.
func (a *Algorithm) combineRunningStats(next []float32, s *Sum, each []Named) {
	i := a.Strategy.Needs().Scalars
	for _, r := range a.runningStats {
		for k := r.From; k < r.To; k++ {
			next[k] = float32(a.combineScalar(i, s, each))
			i++
		}
	}
}
