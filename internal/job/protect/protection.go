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

// Protection is a job's differential privacy mechanism, or the absence of one. Its methods run when
// the job is submitted and on the coordinators. Nodes enforce the protection separately, in package
// node/internal/training.
type Protection interface {
	// Check returns an error unless the settings have been completed by Plan and are compatible
	// with the schema. schema may be nil.
	Check(schema *schemas.Schema) error
	// Costs returns three amounts of privacy budget, which are nil for a job without differential
	// privacy:
	//
	//   - entry: what a node spends once per job
	//   - round: what a node spends in each training round
	//   - budget: the job's limit on the total
	Costs() (entry, round, budget []int64)
	// Statistics computes the column statistics over all nodes, from the summed updates of a
	// statistics round.
	Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error)
	// Caveat returns a note or warning for the person who submits the job, or "" if there is none.
	Caveat(job string) string

	plan(rounds int) (fedavg.Privacy, error)
}

// Of returns the protection that the settings select.
func Of(p fedavg.Privacy) Protection {
	if mechanism.Central(p) {
		return central{p}
	}
	if p.Protects() {
		return dpSGD{p}
	}
	return noPrivacy{p}
}

// noPrivacy is the Protection of a job without differential privacy.
type noPrivacy struct{ fedavg.Privacy }

func (noPrivacy) Check(*schemas.Schema) error           { return nil }
func (noPrivacy) Costs() (entry, round, budget []int64) { return nil, nil, nil }

func (noPrivacy) Statistics(schema *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error) {
	return schemas.NewStatistics(schema, sum.Scalars)
}

func (noPrivacy) Caveat(job string) string {
	return fmt.Sprintf("note: job %s has no differential privacy, so updates and models may reveal "+
		"rows; set privacy.protect to enable it", job)
}

func (p noPrivacy) plan(int) (fedavg.Privacy, error) {
	if p.Protect == fedavg.ProtectNone {
		// Omit the default value, because older versions of choir reject a job that contains
		// privacy.protect.
		p.Protect = ""
	}
	return p.Privacy, nil
}

// dpSGD is the Protection of a job that trains with DP-SGD.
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

// plausiblePositives returns the number of positive labels, from the last scalar of the noisy
// summed statistics. It clamps this number so that neither class has a count below one standard
// deviation of the noise. Otherwise noise could reduce a rare class to zero. The initial model
// would then never predict that class, and training on so few rows would not correct this.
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
