package simulate

import (
	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/privacy/dp"
)

// PrivacySpent is what a node pays that takes part in every round.
type PrivacySpent struct {
	Epsilon         float64 `json:"epsilon"`     // by Rényi orders, as ledgers count
	EpsilonPLD      float64 `json:"epsilon_pld"` // by privacy loss distributions
	Delta           float64 `json:"delta"`
	NoiseMultiplier float64 `json:"noise_multiplier"`
	// With shared noise the epsilons above need honest peers. This one, by Rényi orders, does not.
	Alone float64 `json:"epsilon_without_honest_peers,omitempty"`
}

// privacyMechanism is what an experiment's protection does in place of the nodes.
type privacyMechanism interface {
	// runStatisticsRound does what the statistics round does, after the examples are dealt.
	runStatisticsRound() error
	// protect prepares a node's work.
	protect(node int, work *fedavg.Work)
	// spent returns the price of the rounds so far, or nil.
	spent() (*PrivacySpent, error)
}

// planPrivacy finds the experiment's noise, and its guard.
func (t *trial) planPrivacy() (err error) {
	t.privacy = noPrivacy{}
	t.exp.Privacy, err = protect.Plan(t.exp.Privacy, t.rounds)
	if err != nil || !t.exp.Privacy.Protects() {
		return err
	}
	if t.exp.Privacy.User != "" && (t.data.TrainRows == nil || t.result.Fidelity == System) {
		return setting.Errorf("privacy.user", " needs data that are rows, and fidelity math")
	}
	t.privacy = &dpSGD{trial: t}
	return protect.CheckSchema(t.exp.Privacy, t.data.Schema)
}

// noPrivacy is the guard of an experiment without differential privacy.
type noPrivacy struct{}

func (noPrivacy) runStatisticsRound() error     { return nil }
func (noPrivacy) protect(int, *fedavg.Work)     {}
func (noPrivacy) spent() (*PrivacySpent, error) { return nil, nil }

// dpSGD is the guard of an experiment with DP-SGD.
type dpSGD struct {
	*trial
	entries []protect.NoisedStats // of each node
}

func (t *dpSGD) protect(node int, work *fedavg.Work) {
	users := t.data.Schema.Users(t.rowsOf(node), t.exp.Privacy.User)
	t.entries[node].ConfigureDPSGD(work, t.algorithm, users, t.noiseSource(node))
}

func (t *dpSGD) spent() (s *PrivacySpent, err error) {
	p := t.exp.Privacy
	s, events := &PrivacySpent{Delta: p.Delta, NoiseMultiplier: p.NoiseMultiplier},
		protect.Events(p, t.result.Rounds)
	t.warnOfNoise()
	if s.Epsilon, err = dp.RDP(p.Delta, events...); err == nil {
		s.EpsilonPLD, err = dp.PLD(p.Delta, events...)
	}
	if alone := mechanism.WithoutPeers(p); alone.NoiseMultiplier != p.NoiseMultiplier && err == nil {
		s.Alone, err = dp.RDP(p.Delta, protect.Events(alone, t.result.Rounds)...)
	}
	return s, err
}

// warnOfNoise notes if the rows are too few for the noise.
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

// rowsOf returns a node's rows; nil if examples are not rows.
func (t *trial) rowsOf(node int) (rows []schemas.Row) {
	for i := 0; t.data.TrainRows != nil && i < len(t.parts[node]); i++ {
		rows = append(rows, t.data.TrainRows[t.parts[node][i]])
	}
	return rows
}

// runStatisticsRound noises each node's count, and standardises all rows by noised statistics.
func (t *dpSGD) runStatisticsRound() error {
	p, schema := t.exp.Privacy, t.data.Schema
	for node, part := range t.parts {
		e := protect.NoiseStats(p, len(part), nil, t.noiseSource(node))
		if t.data.TrainRows != nil {
			e = protect.NoiseRowStats(p, schema, t.rowsOf(node), t.noiseSource(node))
		}
		if err := e.CheckEnough(p, 0); err != nil {
			return setting.Errorf("privacy", ": %s: %w; want fewer nodes, or a higher rate", t.names[node],
				err)
		}
		t.entries = append(t.entries, e)
	}
	if t.data.TrainRows == nil {
		return nil
	}
	if t.distorter != nil || t.algorithm.Public != nil {
		return setting.Errorf("privacy",
			": noised statistics do not go with distorted or public rows in an experiment")
	}
	sum := fedavg.NewSum(fedavg.Shape{Scalars: schema.StatLen()})
	for _, e := range t.entries {
		if err := sum.Add(e.Update(fedavg.MaxWeight)); err != nil {
			return err
		}
	}
	stats, err := protect.Of(p).Statistics(schema, sum)
	if err != nil {
		return err
	}
	d := *t.data // it is shared
	d.Train.X, d.Train.Y = stats.Matrix(d.TrainRows)
	d.Test.X, d.Test.Y = stats.Matrix(d.TestRows)
	d.Statistics, t.data = stats, &d
	return nil
}
