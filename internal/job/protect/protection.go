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
	// Costs returns what a node pays once, for each round, and at most; nil if nothing.
	Costs() (entry, round, budget []int64)
	// Statistics makes the federated statistics from the sum of a statistics round.
	Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error)
	// Caveat returns a note or a warning for whoever submits a job; empty if there is none.
	Caveat(job string) string

	plan(rounds int) (fedavg.Privacy, error)
}

// Of returns the protection that the settings name.
func Of(p fedavg.Privacy) Protection {
	if p.Protects() {
		return dpSGD{p}
	}
	return noPrivacy{p}
}

// noPrivacy is a job without differential privacy.
type noPrivacy struct{ fedavg.Privacy }

func (noPrivacy) Check(*schemas.Schema) error           { return nil }
func (noPrivacy) Costs() (entry, round, budget []int64) { return nil, nil, nil }

func (noPrivacy) Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error) {
	return schemas.NewStatistics(schema, sum.Scalars)
}

func (noPrivacy) Caveat(job string) string {
	return fmt.Sprintf("note: job %s has no differential privacy, so updates and models "+
		"may reveal rows; privacy.protect turns it on", job)
}

func (p noPrivacy) plan(int) (fedavg.Privacy, error) {
	if p.Protect == fedavg.ProtectNone {
		p.Protect = "" // older programs do not know the key
	}
	return p.Privacy, nil
}

// dpSGD is a job with DP-SGD.
type dpSGD struct{ fedavg.Privacy }

func (p dpSGD) Check(schema *schemas.Schema) error {
	return cmp.Or(mechanism.Check(p.Privacy), CheckSchema(p.Privacy, schema))
}

func (p dpSGD) Costs() (entry, round, budget []int64) {
	once, each, maxN := dp.Charges(p.Privacy)
	return once[:], each[:], maxN[:]
}

func (p dpSGD) Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error) {
	sums := sum.Scalars
	if mechanism.Calibrates(p.Privacy) && schema.LabelColumn().Kind == schemas.Boolean &&
		len(sums) == schema.StatLen() {
		sums = slices.Clone(sums)
		sums[len(sums)-1] = p.plausiblePositives(schema, sum)
	}
	return schemas.NoisedStatistics(schema, sums, sum.Weight)
}

// plausiblePositives returns the noised count of a boolean label's yes, which is the last sum, with
// at least one deviation of the noise for each answer. Noise can make a rare answer vanish. The
// first model would then rule it out, and its few rows are too weak to undo that.
func (p dpSGD) plausiblePositives(schema *schemas.Schema, sum *fedavg.Sum) int64 {
	norm := schemas.CollectBounded(schema, nil, nil).Shares.Norm
	all := sum.Weight * mechanism.StatisticsGrid
	deviation := norm * p.StatisticsNoise * math.Sqrt(float64(sum.Count)/(1-momentShare))
	minimum := min(int64(deviation), all/2)
	return min(max(sum.Scalars[len(sum.Scalars)-1], minimum), all-minimum)
}

func (p dpSGD) Caveat(job string) string {
	why := WeakGuaranteeWarning(p.Epsilon, p.Delta)
	switch {
	case mechanism.SharesNoise(p.Privacy):
		return strings.TrimSuffix(sharedCaveat(job, p.Privacy)+"; "+why, "; ")
	case why != "":
		return "warning: " + why
	}
	return ""
}
