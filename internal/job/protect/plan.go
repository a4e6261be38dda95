// Package protect joins training to differential privacy, for nodes and experiments alike. It knows
// all that leaves a node in a private job, and its price:
//
//	p, err := protect.Plan(p, rounds)           // the noise that keeps epsilon
//	entry, round := dp.Prices(p)
//	e := protect.NoiseStats(p, n, sums, random) // once a job: noised count and statistics
//	e.ConfigureDPSGD(&work, a, users, random)   // each round: DP-SGD
//
// Two sets of rows are neighbours if one has a unit more: a row, or all rows of a user. Whoever
// calls this package keeps the ledger.
package protect

import (
	"cmp"
	"math"
	"sort"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Plan fills in usual values, and the least noise with which so many rounds keep epsilon. With
// a window they are the most rounds that read one row.
func Plan(p fedavg.Privacy, rounds int) (fedavg.Privacy, error) {
	if p.Updates == mechanism.Plain {
		p.Updates = "" // older programs do not know the key
	}
	if p.Noise == mechanism.OwnNoise {
		p.Noise = ""
	}
	return Of(p).plan(rounds)
}

func (s dpSGD) plan(rounds int) (fedavg.Privacy, error) {
	p := s.Privacy
	if mechanism.Calibrates(p) {
		p.Clipping = mechanism.CalibratedClipping
	} else if p.Clipping == mechanism.PlainClipping {
		p.Clipping = "" // older programs do not know the key
	}
	p.Delta, p.Clip = cmp.Or(p.Delta, 1e-5), cmp.Or(p.Clip, 1)
	rate, steps := .05, 20
	if mechanism.SharesNoise(p) {
		rate, steps = min(1, sharedEpochs/float64(rounds)), 1
	}
	p.SampleRate, p.Steps = cmp.Or(p.SampleRate, rate), cmp.Or(p.Steps, steps)
	if err := mechanism.Check(withMaxNoise(p, rounds)); err != nil {
		return p, err
	}
	if !withinBudget(withMaxNoise(p, rounds), rounds) {
		nearest := searchMin(p.Epsilon, 1e6, func(epsilon float64) bool {
			q := p
			q.Epsilon = epsilon
			return withinBudget(withMaxNoise(q, rounds), rounds)
		})
		return p, setting.Errorf("privacy.epsilon",
			" is %v, which %d rounds of %d steps cannot keep; the nearest that they can is %v",
			p.Epsilon, rounds, p.Steps, nearest)
	}
	planned := withMaxNoise(p, rounds)
	if p.NoiseMultiplier == 0 {
		planned.NoiseMultiplier = searchMin(mechanism.MinNoise, mechanism.MaxNoise,
			func(multiplier float64) bool {
				q := planned
				q.NoiseMultiplier = multiplier
				return withinBudget(q, rounds)
			})
	}
	return planned, nil
}

// withMaxNoise returns the settings with the most noise that they allow. Statistics get a tenth of
// the budget at an epsilon of 1, and a thirtieth at 8.
func withMaxNoise(p fedavg.Privacy, rounds int) fedavg.Privacy {
	p.NoiseMultiplier = cmp.Or(p.NoiseMultiplier, mechanism.MaxNoise)
	p.StatisticsNoise = cmp.Or(p.StatisticsNoise,
		min(math.Ceil(110/math.Pow(p.Epsilon, .6))/10, mechanism.MaxNoise))
	if p.Window > 0 {
		p.CountNoise = countNoise(p, rounds)
	}
	return p
}

// searchMin returns the least multiple of .001 from low to high that is enough, or else high.
func searchMin(low, high float64, enough func(float64) bool) float64 {
	from, to := int(low*1000), int(high*1000)
	return float64(from+sort.Search(to-from,
		func(i int) bool { return enough(float64(from+i) / 1000) })) / 1000
}

// withinBudget leaves a margin for processors that round prices in another way.
func withinBudget(p fedavg.Privacy, rounds int) bool {
	entry, round := dp.Prices(p)
	return entry.Add(round.Times(int64(rounds))).Within(dp.Budget(p.Epsilon*(1-1e-6), p.Delta))
}

// CheckSchema returns an error unless each unit's rows are known, and say nothing of another unit.
// schema is nil for examples that are not rows.
func CheckSchema(p fedavg.Privacy, schema *schemas.Schema) error {
	known := p.User == ""
	for _, c := range cmp.Or(schema, &schemas.Schema{}).Columns {
		known = known || c.Name == p.User && c.Owner && c.Required
		if c.By != "" && c.By != p.User {
			return setting.Errorf("privacy", ": column %s repeats a row in later ones; want user: %s",
				c.Name, c.By)
		}
	}
	if !known {
		return setting.Errorf("privacy.user",
			" is %.60q, want a column of the schema with owner: true and required: true", p.User)
	}
	return nil
}

// Events lists the same for an accountant, with so many training rounds.
func Events(p fedavg.Privacy, rounds int) []dp.Event {
	events := []dp.Event{{Multiplier: mechanism.CountNoise, Rate: 1, Steps: 1},
		{Multiplier: p.StatisticsNoise, Rate: 1, Steps: 1},
		{Multiplier: p.NoiseMultiplier, Rate: p.SampleRate, Steps: rounds * p.Steps}}
	if p.Window > 0 {
		events = append(events, dp.Event{Multiplier: p.CountNoise, Rate: 1, Steps: rounds})
	}
	return events
}
