package fedavg

import (
	"cmp"
	"errors"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/model"
)

// Running statistics, such as BatchNorm's, are measured and not learnt. A server's momentum makes
// variances negative, and a small rate or a narrow grid leaves them far behind the weights. So
// their delta stays zero, and nodes send their values as scalars, behind those of the strategy.
// Scalars have a fine, wide grid, and their mean or median lies between the nodes' values.

// FitTo sets Running if the settings would distort the model's running statistics. Other settings
// stay as they are, so that older nodes can follow them.
func (s *Settings) FitTo(e *model.External) error {
	running, name, grid := e.Running(), s.Strategy.Name, s.Compression.WithDefaults()
	defaults := Compression{}.WithDefaults()
	averages := cmp.Or(s.Strategy.ServerRate, 1) == 1 &&
		slices.Contains([]string{"", "fedavg", "fedsgd", "fedprox", "scaffold", "fedasync"}, name)
	const hint = `, or add "*.running_*" to architecture.personal`
	switch {
	case len(running) == 0 || averages && grid.Range == defaults.Range && grid.Bits == defaults.Bits:
	case s.Privacy.Clip == 0 && name != "fedasync" && name != "fedbuff":
		s.Running = running
	case averages && grid.Range >= 1 && grid.Codec == "": // variances begin at 1, so the delta can carry them
	case s.Privacy.Clip != 0:
		return setting.Errorf("privacy.clip", " keeps running statistics in the delta, where this "+
			"strategy or compression distorts them; leave one out"+hint)
	default:
		return setting.Errorf("strategy.name", " is asynchronous, and would distort running "+
			"statistics with these settings; choose a strategy with rounds"+hint)
	}
	return nil
}

// checkRunningStats refuses statistics outside the model, and those that would escape a clip norm.
func (a *Algorithm) checkRunningStats() error {
	if len(a.runningStats) > 0 && a.Clip > 0 {
		return errors.New("running statistics would escape privacy.clip")
	}
	at := 0
	for _, r := range a.runningStats {
		if r.From < at || r.To <= r.From || r.To > a.Size() {
			return setting.Errorf("running", " has %v, want ascending parts of %d parameters",
				r, a.Size())
		}
		at = r.To
	}
	return nil
}

// scalarCount is the number of the strategy's scalars and of running statistics.
func (a *Algorithm) scalarCount() int {
	n := a.Strategy.Needs().Scalars
	for _, r := range a.runningStats {
		n += r.To - r.From
	}
	return n
}

// extractRunningStats keeps the statistics among the trained parameters from at on, and zeroes
// their delta.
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

// checkRunningStats refuses a statistic that no scalar can hold.
func (c *externalEngine) checkRunningStats() error {
	if slices.ContainsFunc(c.runningStats, func(v float64) bool { return max(v, -v) > MaxScalar }) {
		return errors.New("a running statistic is beyond ±2^22; scale the model's inputs down, " +
			"or lower the learning rate")
	}
	return nil
}

// combineRunningStats writes the cohort's statistics into the next model.
func (a *Algorithm) combineRunningStats(next []float32, s *Sum, each []Named) {
	i := a.Strategy.Needs().Scalars
	for _, r := range a.runningStats {
		for k := r.From; k < r.To; k++ {
			next[k] = float32(a.combineScalar(i, s, each))
			i++
		}
	}
}
