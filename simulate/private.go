package simulate

import (
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/privacy/dp"
)

// PrivacySpent is the privacy budget spent by a node that participates in every round.
type PrivacySpent struct {
	// Epsilon is computed with the Rényi differential privacy (RDP) accountant, which the nodes'
	// privacy ledgers also use.
	Epsilon         float64 `json:"epsilon"`
	EpsilonPLD      float64 `json:"epsilon_pld"` // from the privacy loss distribution (PLD) accountant
	Delta           float64 `json:"delta"`
	NoiseMultiplier float64 `json:"noise_multiplier"`
	// Alone is the epsilon that holds even if no other node adds any noise. It is computed with the
	// RDP accountant, and is set only if each node adds just a part of the noise. In that case,
	// Epsilon and EpsilonPLD assume that the other nodes honestly add their parts.
	Alone float64 `json:"epsilon_without_honest_peers,omitempty"`
}

// privacyMechanism simulates the privacy protection that nodes apply.
type privacyMechanism interface {
	// runStatisticsRound simulates the round before training in which nodes report statistics of
	// their data. It is called after the examples have been partitioned.
	runStatisticsRound() error
	// protect applies the privacy mechanism's settings to a node's local training.
	protect(node int, work *fedavg.Work)
	// spent returns the privacy budget spent so far, or nil without differential privacy.
	spent() (*PrivacySpent, error)
}

// planPrivacy calibrates the experiment's noise and selects its privacy mechanism.
func (t *trial) planPrivacy() (err error) {
	t.privacy = noPrivacy{}
	t.exp.Privacy, err = protect.Plan(t.exp.Privacy, max(t.rounds, 1))
	if err != nil || !t.exp.Privacy.Protects() {
		return err
	}
	if mechanism.Central(t.exp.Privacy) {
		t.exp.Privacy.Statistics = t.data.TrainRows != nil && protect.HasStatistics(t.data.Schema)
		t.privacy = centralNoise{t}
		return nil
	}
	if t.exp.Privacy.User != "" && (t.data.TrainRows == nil || t.result.Fidelity == System) {
		return setting.Errorf("privacy.user", " requires tabular data and the math fidelity")
	}
	t.privacy = &dpSGD{trial: t}
	return protect.CheckSchema(t.exp.Privacy, t.data.Schema)
}

// noPrivacy is the privacyMechanism of an experiment without differential privacy.
type noPrivacy struct{}

func (noPrivacy) runStatisticsRound() error     { return nil }
func (noPrivacy) protect(int, *fedavg.Work)     {}
func (noPrivacy) spent() (*PrivacySpent, error) { return nil, nil }

// dpSGD is the privacyMechanism of an experiment with DP-SGD.
type dpSGD struct {
	*trial
	entries []protect.NoisedStats // noised statistics, by node index
}

func (t *dpSGD) protect(node int, work *fedavg.Work) {
	users := t.data.Schema.Users(t.rowsOf(node), t.exp.Privacy.User)
	t.entries[node].ConfigureDPSGD(work, t.algorithm, users, t.noiseSource(node))
}

func (t *dpSGD) spent() (s *PrivacySpent, err error) {
	p := t.exp.Privacy
	s, events := &PrivacySpent{Delta: p.Delta, NoiseMultiplier: p.NoiseMultiplier},
		t.events(p)
	if t.rounds > 0 {
		t.warnOfNoise()
	}
	if s.Epsilon, err = dp.RDP(p.Delta, events...); err == nil {
		s.EpsilonPLD, err = dp.PLD(p.Delta, events...)
	}
	if alone := mechanism.WithoutPeers(p); alone.NoiseMultiplier != p.NoiseMultiplier && err == nil {
		s.Alone, err = dp.RDP(p.Delta, t.events(alone)...)
	}
	return s, err
}

// events returns what the run has spent. A run without rounds has spent only its statistics.
func (t *dpSGD) events(p fedavg.Privacy) []dp.Event {
	return slices.DeleteFunc(protect.Events(p, t.result.Rounds),
		func(e dp.Event) bool { return e.Steps == 0 })
}

// warnOfNoise adds a note to the result if there are too few rows for the amount of noise.
func (t *dpSGD) warnOfNoise() {
	var units int64
	for _, e := range t.entries {
		units += e.Units
	}
	note := protect.Training{Privacy: t.exp.Privacy, Schema: t.data.Schema, Rounds: t.rounds,
		Network: t.algorithm.Network, Nodes: t.cohortSize}.NoiseWarning(int(units))
	if note != "" {
		t.result.Notes = append(t.result.Notes, note)
	}
}

func (t *trial) noiseSource(node int) protect.RandSource {
	return protect.Seeded(t.cfg.Seed, t.names[node])
}

func (t *trial) leaderNoise() protect.RandSource { return protect.Seeded(t.cfg.Seed, "leader") }

// rowsOf returns a node's rows, or nil if the data is not tabular.
func (t *trial) rowsOf(node int) (rows []schemas.Row) {
	for i := 0; t.data.TrainRows != nil && i < len(t.parts[node]); i++ {
		rows = append(rows, t.data.TrainRows[t.parts[node][i]])
	}
	return rows
}

// runStatisticsRound adds noise to each node's example count, and standardises all rows using the
// noised statistics.
func (t *dpSGD) runStatisticsRound() error {
	p, schema := t.exp.Privacy, t.data.Schema
	for node, part := range t.parts {
		e := protect.NoiseStats(p, len(part), nil, t.noiseSource(node))
		if t.data.TrainRows != nil {
			e = protect.NoiseRowStats(p, schema, t.rowsOf(node), t.noiseSource(node))
		}
		if err := e.CheckEnough(p, 0); err != nil {
			return setting.Errorf("privacy", ": %s: %w; use fewer nodes or a higher sample_rate",
				t.names[node],
				err)
		}
		t.entries = append(t.entries, e)
	}
	if t.data.TrainRows == nil {
		return nil
	}
	sum := fedavg.NewSum(fedavg.Shape{Scalars: schema.StatLen()})
	for _, e := range t.entries {
		if err := sum.Add(e.Update(fedavg.MaxWeight)); err != nil {
			return err
		}
	}
	return t.standardise(sum)
}

// standardise computes the features of all rows from the noised sum of a statistics round.
func (t *trial) standardise(sum *fedavg.Sum) error {
	if t.distorter != nil || t.algorithm.Public != nil {
		return setting.Errorf("privacy",
			": in an experiment, noised statistics cannot be combined with feature noise or public rows")
	}
	stats, err := protect.Of(t.exp.Privacy).Statistics(t.data.Schema, sum)
	if err != nil {
		return err
	}
	d := *t.data // Modify a copy, because other runs may use the same data set.
	d.Train.X, d.Train.Y = stats.Matrix(d.TrainRows)
	d.Test.X, d.Test.Y = stats.Matrix(d.TestRows)
	d.Statistics, t.data = stats, &d
	return nil
}
