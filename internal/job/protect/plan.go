// Package protect applies differential privacy to training, both on nodes and in experiments. It
// covers everything that leaves a node in a private job, and the privacy cost of each part:
//
//	p, err := protect.Plan(p, rounds)           // choose the noise that meets epsilon
//	entry, round := dp.Prices(p)
//	e := protect.NoiseStats(p, n, sums, random) // once per job: noised count and statistics
//	e.ConfigureDPSGD(&work, a, users, random)   // each round: DP-SGD
//
// Two data sets are neighbours if they differ by one privacy unit, which is either one row or all
// rows of one user. The caller is responsible for recording the budget that is spent.
//
// With protect: node, the unit is a device, and the leader adds the noise with [NoiseSum].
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

// Plan fills in the default privacy settings. It also chooses the smallest noise multiplier that
// keeps the given number of rounds within epsilon. If the job reads only recent days, `rounds` is
// the maximum number of rounds that read the same row.
func Plan(p fedavg.Privacy, rounds int) (fedavg.Privacy, error) {
	if p.Updates == mechanism.Plain {
		// Omit the default value, because older versions of choir reject a job that contains
		// privacy.updates.
		p.Updates = ""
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
		// Store plain clipping as an empty string, because older versions of choir reject a job
		// that contains privacy.clipping.
		p.Clipping = ""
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
			" is %v, which is too small for %d rounds of %d steps; the smallest achievable epsilon is %v",
			p.Epsilon, rounds, p.Steps, nearest)
	}
	planned := withMaxNoise(p, rounds)
	if p.NoiseMultiplier == 0 {
		planned.NoiseMultiplier = minMultiplier(planned, rounds)
	}
	return planned, nil
}

// minMultiplier returns the smallest noise multiplier that keeps the rounds within epsilon.
func minMultiplier(p fedavg.Privacy, rounds int) float64 {
	return searchMin(mechanism.MinNoise, mechanism.MaxNoise, func(multiplier float64) bool {
		p.NoiseMultiplier = multiplier
		return withinBudget(p, rounds)
	})
}

// withMaxNoise fills in the noise levels that p does not set. Gradients get the largest allowed
// noise. Column statistics get enough noise to cost only a small part of the privacy budget: a
// tenth if epsilon is 1, and a thirtieth if epsilon is 8.
func withMaxNoise(p fedavg.Privacy, rounds int) fedavg.Privacy {
	p.NoiseMultiplier = cmp.Or(p.NoiseMultiplier, mechanism.MaxNoise)
	p.StatisticsNoise = cmp.Or(p.StatisticsNoise,
		min(math.Ceil(110/math.Pow(p.Epsilon, .6))/10, mechanism.MaxNoise))
	if p.Window > 0 {
		p.CountNoise = countNoise(p, rounds)
	}
	return p
}

// searchMin returns the smallest multiple of 0.001 between low and high that satisfies the
// predicate. It returns high if there is none.
func searchMin(low, high float64, enough func(float64) bool) float64 {
	from, to := int(low*1000), int(high*1000)
	return float64(from+sort.Search(to-from,
		func(i int) bool { return enough(float64(from+i) / 1000) })) / 1000
}

// withinBudget reports whether the given number of rounds stays within the job's epsilon. It leaves
// a small margin, because another machine may compute a slightly higher privacy cost due to
// floating-point rounding.
func withinBudget(p fedavg.Privacy, rounds int) bool {
	entry, round := dp.Prices(p)
	return entry.Add(round.Times(int64(rounds))).Within(dp.Budget(p.Epsilon*(1-1e-6), p.Delta))
}

// CheckSchema returns an error if the schema conflicts with the job's privacy.user setting. If that
// setting names a column, the column must identify the owner of every row. If the schema has a
// column with a history of each user's earlier rows, the setting must name the column that
// identifies that user. It also applies the checks of histories, groups and delays below. `schema`
// is nil if the examples are not table rows.
func CheckSchema(p fedavg.Privacy, schema *schemas.Schema) error {
	if schema.Problem() == schemas.Totals {
		return CheckTotals(p, schema)
	}
	known := p.User == ""
	for _, c := range cmp.Or(schema, &schemas.Schema{}).Columns {
		if c.Name == p.User && c.Owner && !c.Required {
			return setting.Errorf("privacy.user", " is %.60q, but that column may be empty; add "+
				"required: true to the column in the schema", p.User)
		}
		known = known || c.Name == p.User && c.Owner
		if c.By != "" && c.By != p.User {
			return setting.Errorf("privacy", ": column %s holds a history built from a user's earlier "+
				"rows, so all of a user's rows must be protected together; set user: %s",
				c.Name, c.By)
		}
	}
	if !known {
		return setting.Errorf("privacy.user",
			" is %.60q; expected a schema column with owner: true and required: true", p.User)
	}
	if schema == nil {
		return nil
	}
	return cmp.Or(checkHistory(p, schema.History), CheckInherited(p, schemas.Inherits(schema)),
		CheckLabelDelay(p, schema), CheckGroupSplit(p, schemas.SplitsGroupsByPeriod(schema)))
}

// CheckTotals returns an error for a private job if its schema, or that of its table, has totals.
func CheckTotals(p fedavg.Privacy, s *schemas.Schema) error {
	if !p.Protects() || s.Problem() != schemas.Totals {
		return nil
	}
	return setting.Errorf("privacy", ": differential privacy does not support totals, because one "+
		"line enters a total and the inputs of many others; use privacy: {updates: masked}")
}

// checkHistory returns an error if one privacy unit could change the history features of another.
// Clipping would then not bound its effect. A window would divide a user's rows among days.
func checkHistory(p fedavg.Privacy, h *schemas.History) error {
	switch {
	case h == nil || !p.Protects():
	case p.User == "":
		return setting.Errorf("privacy", ": with history features, one row changes the inputs of "+
			"others; set user to the owner column and list only that column in history.by, or draft "+
			"the schema with --history none")
	case len(h.By) != 1 || h.By[0] != p.User:
		return setting.Errorf("privacy", ": a private job can use only the history of its user, because "+
			"other entities mix the rows of several users; write by: [%s] under history in the schema",
			p.User)
	case p.Window > 0:
		return setting.Errorf("window", " cannot be used with history features, because a row changes "+
			"the inputs of later days; remove window")
	}
	return nil
}

// CheckInherited returns an error if the rows of a group depend on each other, but the job
// does not protect them together. A window would divide them among days. See
// schemas.CouplesGroups.
func CheckInherited(p fedavg.Privacy, coupled bool) error {
	const cause = "the rows of a group depend on each other, because the table inherits values " +
		"or has order numbers but no key"
	switch {
	case !coupled || !p.Protects():
	case p.User == "":
		return setting.Errorf("privacy", ": %s; set user to the owner column, or import the rows "+
			"into a table with a key and without inherit", cause)
	case p.Window > 0:
		return setting.Errorf("window", " cannot be used: %s, and they may arrive on different "+
			"days; remove window", cause)
	}
	return nil
}

// CheckGroupSplit returns an error if a private job would read groups that are split by period.
func CheckGroupSplit(p fedavg.Privacy, byPeriod bool) error {
	if byPeriod && p.Protects() {
		return setting.Errorf("privacy", ": with splitBy, one row's date decides the split of its whole "+
			"group; remove splitBy from the schema, delete the imports, and import the files again")
	}
	return nil
}

// CheckLabelDelay returns an error if rows would leave the job's window before their label is final.
func CheckLabelDelay(p fedavg.Privacy, schema *schemas.Schema) error {
	if p.Window > 0 && float64(p.Window) <= schemas.LabelDelay(schema).Hours()/24 {
		return setting.Errorf("window", " is %dd, so rows would leave it before their labelDelay of %s "+
			"ends; set a longer window", p.Window, schema.LabelDelay)
	}
	return nil
}

// Events lists the noised results that a node sends during a job with the given number of training
// rounds. The list is the input of a privacy accountant.
func Events(p fedavg.Privacy, rounds int) []dp.Event {
	events := []dp.Event{{Multiplier: mechanism.CountNoise, Rate: 1, Steps: 1},
		{Multiplier: p.StatisticsNoise, Rate: 1, Steps: 1},
		{Multiplier: p.NoiseMultiplier, Rate: p.SampleRate, Steps: rounds * p.Steps}}
	if p.Window > 0 {
		events = append(events, dp.Event{Multiplier: p.CountNoise, Rate: 1, Steps: rounds})
	}
	return events
}
