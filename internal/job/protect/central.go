package protect

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/mechanism"
)

// central is the Protection of a job with protect: node; see mechanism.Central. Neighbouring data
// sets replace one device's contributions by zeros. Each contribution, to statistics or to
// training, costs one Gaussian mechanism.
type central struct{ fedavg.Privacy }

func (c central) plan(int) (fedavg.Privacy, error) {
	p := c.Privacy
	p.Delta, p.Clip = cmp.Or(p.Delta, 1e-5), cmp.Or(p.Clip, defaultUpdateClip)
	p.Contributions = cmp.Or(p.Contributions, 1)
	p.NoiseMultiplier = cmp.Or(p.NoiseMultiplier, mechanism.MaxNoise)
	if err := mechanism.Check(p); err != nil {
		return p, err
	}
	if !withinBudget(p, p.Contributions) {
		return p, setting.Errorf("privacy.epsilon", " is %v, which is too small for contributions: %d "+
			"at noise multiplier %v; raise epsilon", p.Epsilon, p.Contributions, p.NoiseMultiplier)
	}
	if c.NoiseMultiplier == 0 {
		p.NoiseMultiplier = minMultiplier(p, p.Contributions)
	}
	return p, nil
}

// defaultUpdateClip is below the norm of most updates, so that they use the whole sensitivity.
const defaultUpdateClip = .1

// Check accepts history features and inherited columns, because they never mix devices.
func (p central) Check(schema *schemas.Schema) error {
	if p.Privacy.Statistics != HasStatistics(schema) {
		return setting.Errorf("privacy.statistics", " is %v, which does not match the schema",
			p.Privacy.Statistics)
	}
	return mechanism.Check(p.Privacy)
}

func (p central) Costs() (entry, round, budget []int64) { return dpSGD(p).Costs() }

func (p central) Caveat(job string) string {
	return strings.TrimSuffix(fmt.Sprintf("note: job %s has %s; a reinstalled app spends epsilon "+
		"again on the same rows; %s", job, mechanism.Of(p.Privacy).Guarantee(p.Privacy),
		WeakGuaranteeWarning(p.Epsilon, p.Delta)), "; ")
}

// Zeros returns the update of a device that has no rows, or whose training failed.
func Zeros(s fedavg.Shape) *fedavg.Update {
	u := &fedavg.Update{Weight: 1, Sparse: s.Sparse}
	for _, n := range s.Vectors {
		if s.Sparse {
			u.Support, n = &sparse.Support{Len: n}, 0
		}
		u.Vectors = append(u.Vectors, make([]int32, n))
	}
	return u
}

// NoiseSum returns all that may be used of a round's exact sum: its vectors with noise on every
// coordinate, and the job's goal as their divisor. It overwrites the exact vectors. Round 0
// collects statistics. At most one result for the same updates may ever be published.
func NoiseSum(
	a *fedavg.Algorithm, exact *fedavg.Sum, round uint64, goal int, random RandSource,
) *fedavg.Sum {
	deviation := math.Ceil(a.Privacy.NoiseMultiplier * mechanism.ClipSteps)
	source := random.source("sum", round)
	for _, v := range exact.Vectors {
		source.AddGaussian(v, int64(deviation))
		if round > 0 && a.Counts(round) {
			thresholdPairs(v, deviation)
		}
	}
	noised := fedavg.NewSum(fedavg.Shape{Evaluations: len(exact.Evaluations)})
	noised.Vectors, noised.Count, noised.Weight = exact.Vectors, exact.Count, int64(max(goal, 1))
	return noised
}

const (
	// pairThreshold is subtracted from each noised pair count, in standard deviations. About one in
	// 750 pairs that nobody bought exceeds it.
	pairThreshold = 3
	// countsPerDeviation scales the result to the model's smoothing, so that an item whose neighbours
	// are only noise has little influence.
	countsPerDeviation = 27
)

// thresholdPairs removes most of the noise from a square table of pair counts, whose row 0 holds
// popularity. It pools both orders of a pair. This is post-processing, so it costs no privacy.
func thresholdPairs(table []int64, deviation float64) {
	items := int(math.Sqrt(float64(len(table))))
	for a := 1; a < items; a++ {
		for b := a; b < items; b++ {
			ab, ba := &table[a*items+b], &table[b*items+a]
			score := float64(*ab) / deviation
			if a != b {
				score = float64(*ab+*ba) / (math.Sqrt2 * deviation)
			}
			*ab = int64(max(score-pairThreshold, 0) * countsPerDeviation)
			*ba = *ab
		}
	}
}

// FleetMargin returns how many enrolled devices a real job needs for each one whose updates count.
// Over-selected devices are charged too, and a third of the fleet is assumed never to return.
func FleetMargin(overSelectionPercent uint32) float64 {
	return 1.5 * float64(100+overSelectionPercent) / 100
}

// FleetWarnings says why a job with central noise may run out of the given number of devices.
func FleetWarnings(
	a *fedavg.Algorithm, rounds, goal, devices int, margin float64,
) (warnings []string) {
	p := a.Privacy
	if p.Statistics {
		rounds++
	}
	active := max((rounds*goal+p.Contributions-1)/p.Contributions, goal)
	enrolled := int(math.Round(float64(active) * margin))
	if active > devices {
		warnings = append(warnings, fmt.Sprintf("the fleet is too small: %d rounds of %d updates need "+
			"%d devices, but there are %d; use fewer rounds, or raise privacy.contributions",
			rounds, goal, active, devices))
	} else if enrolled > devices {
		warnings = append(warnings, fmt.Sprintf("the job may run out of devices and end early: it needs "+
			"updates from %d of the %d devices, but some never return or are charged without being "+
			"counted; enrol about %d, use fewer rounds, or raise privacy.contributions",
			active, devices, enrolled))
	}
	return warnings
}

// CheckNoise returns an error if a job with central noise is unlikely to learn from the given number
// of devices in a round. The limit is a rule of thumb.
func CheckNoise(a *fedavg.Algorithm, devices int) error {
	p := a.Privacy
	// The noise has a norm of multiplier × √coordinates clip norms, and the signal at most one for
	// each device. Thresholding lets counts do with half as many devices. But even in a small
	// catalogue, a pair needs dozens of buyers to exceed the threshold.
	const minCountingDevices = 500 // at a noise multiplier of 1
	need := p.NoiseMultiplier * math.Sqrt(float64(a.ShapeIn(1).Vectors[0]))
	if a.Counts(1) {
		need = max(need/2, p.NoiseMultiplier*minCountingDevices)
	}
	if float64(devices) >= need {
		return nil
	}
	return fmt.Errorf("noise will outweigh the updates: this model needs about %.0f devices in a "+
		"round, but gets %d; use more devices, a smaller model or a higher epsilon", math.Ceil(need),
		devices)
}
