package protect

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// Protection is what a job's protection does on coordinators and at submission. Its half on a node
// is the guard of package node.
type Protection interface {
	// Check returns an error unless the settings are planned, and suit the schema, which may be nil.
	Check(schema *schemas.Schema) error
	// Prices returns what a node pays once, for each round, and at most; nil if nothing.
	Prices() (entry, round, budget []int64)
	// Statistics makes the federated statistics from the sum of a statistics round.
	Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error)
	// Caveat returns a note or a warning for whoever submits a job; empty if there is none.
	Caveat(job string) string

	plan(rounds int) (fedavg.Privacy, error)
}

// Of returns the protection that the settings name.
func Of(p fedavg.Privacy) Protection {
	if p.Protects() {
		return private{p}
	}
	return plain{p}
}

// plain is a job without differential privacy.
type plain struct{ fedavg.Privacy }

func (plain) Check(*schemas.Schema) error            { return nil }
func (plain) Prices() (entry, round, budget []int64) { return nil, nil, nil }

func (plain) Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error) {
	return schemas.NewStatistics(schema, sum.Scalars)
}

func (plain) Caveat(job string) string {
	return fmt.Sprintf("note: job %s has no differential privacy, so updates and models "+
		"may reveal rows; privacy.protect turns it on", job)
}

func (p plain) plan(int) (fedavg.Privacy, error) {
	if p.Protect == fedavg.ProtectNone {
		p.Protect = "" // older programs do not know the key
	}
	return p.Privacy, nil
}

// private is a job with DP-SGD.
type private struct{ fedavg.Privacy }

func (p private) Check(schema *schemas.Schema) error {
	return cmp.Or(mechanism.Check(p.Privacy), CheckSchema(p.Privacy, schema))
}

func (p private) Prices() (entry, round, budget []int64) {
	once, each, most := dp.Charges(p.Privacy)
	return once[:], each[:], most[:]
}

func (p private) Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error) {
	sums := sum.Scalars
	if mechanism.Calibrates(p.Privacy) && schema.LabelColumn().Kind == schemas.Boolean &&
		len(sums) == schema.StatLen() {
		sums = slices.Clone(sums)
		sums[len(sums)-1] = p.plausibleYes(schema, sum)
	}
	return schemas.NoisedStatistics(schema, sums, sum.Weight)
}

// plausibleYes returns the noised count of a boolean label's yes, which is the last sum, with at
// least one deviation of the noise for each answer. Noise can make a rare answer vanish. The first
// model would then rule it out, and its few rows are too weak to undo that.
func (p private) plausibleYes(schema *schemas.Schema, sum *fedavg.Sum) int64 {
	norm := schemas.CollectBounded(schema, nil, nil).Shares.Norm
	all := sum.Weight * mechanism.StatisticsGrid
	deviation := norm * p.StatisticsNoise * math.Sqrt(float64(sum.Count)/(1-momentShare))
	least := min(int64(deviation), all/2)
	return min(max(sum.Scalars[len(sum.Scalars)-1], least), all-least)
}

func (p private) Caveat(job string) string {
	why := Weakness(p.Epsilon, p.Delta)
	switch {
	case mechanism.SharesNoise(p.Privacy):
		return strings.TrimSuffix(sharedCaveat(job, p.Privacy)+"; "+why, "; ")
	case why != "":
		return "warning: " + why
	}
	return ""
}
