package simulate

import (
	"cmp"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/privacy/dp"
)

// centralNoise is the privacyMechanism of an experiment with protect: node.
type centralNoise struct{ *trial }

func (centralNoise) protect(int, *fedavg.Work) {}

func (t centralNoise) runStatisticsRound() error {
	if err := t.setCohortSize(); err != nil {
		return err
	}
	t.result.Notes = append(t.result.Notes,
		protect.FleetWarnings(t.algorithm, t.rounds, t.cohortSize, len(t.parts), 1)...)
	if err := protect.CheckNoise(t.algorithm, cmp.Or(t.cohortSize, len(t.parts))); err != nil {
		t.result.Notes = append(t.result.Notes, err.Error())
	}
	if t.data.TrainRows == nil {
		return nil
	}
	sum := fedavg.NewSum(protect.StatisticsShape(t.data.Schema))
	for _, name := range t.statisticsCohort() {
		err := sum.Add(protect.DeviceStatistics(t.data.Schema, t.rowsOf(t.nodeIndex[name])))
		if err != nil {
			return err
		}
	}
	return t.standardise(t.noiseSum(sum, 0))
}

// statisticsCohort returns the devices that spend a contribution on statistics.
func (t *trial) statisticsCohort() []string {
	if !t.exp.Privacy.Statistics {
		return nil
	}
	return fedavg.Cohort(t.seed(0), t.names, t.cohortSize)
}

// noiseSum does to a round's sum what the leader does.
func (t *trial) noiseSum(sum *fedavg.Sum, round uint64) *fedavg.Sum {
	if !mechanism.Central(t.exp.Privacy) {
		return sum
	}
	return protect.NoiseSum(t.algorithm, sum, round, t.cohortSize, t.leaderNoise())
}

// spent returns the cost to a device that has made all its contributions.
func (t centralNoise) spent() (s *PrivacySpent, err error) {
	p := t.exp.Privacy
	s = &PrivacySpent{Delta: p.Delta, NoiseMultiplier: p.NoiseMultiplier}
	event := dp.Event{Multiplier: p.NoiseMultiplier, Rate: 1, Steps: p.Contributions}
	if s.Epsilon, err = dp.RDP(p.Delta, event); err == nil {
		s.EpsilonPLD, err = dp.PLD(p.Delta, event)
	}
	return s, err
}

// withBudget charges the previous round's devices, and returns those of the given devices that have
// contributions left. As in the ledger, a device pays even if it drops out.
func (c *cohortSampler) withBudget(names []string) []string {
	p := c.trial.exp.Privacy
	if !mechanism.Central(p) {
		return names
	}
	if c.last.number == 0 {
		c.contributions = map[string]int{}
		for _, name := range c.trial.statisticsCohort() {
			c.contributions[name]++
		}
	}
	for _, one := range c.last.sampled {
		c.contributions[one.name]++
	}
	return slices.DeleteFunc(slices.Clone(names),
		func(name string) bool { return c.contributions[name] >= p.Contributions })
}
