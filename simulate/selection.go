package simulate

import (
	"math"
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"

	"gonum.org/v1/gonum/mathext/prng"
)

// selector draws the nodes of a round.
type selector interface {
	// cohort draws n of the available nodes, which are in order of their index.
	cohort(round int, seed uint64, there []string, n int) []string

	// stragglers draws a share of the cohort, in the order in which the cohort was drawn. Each
	// straggler finishes 1 to epochs-1 epochs, or 0 if there is only one epoch.
	stragglers(round int, seed uint64, cohort []string, share float64, epochs int) []straggler

	// minStragglers is the least number of stragglers in a cohort of n.
	minStragglers(share float64, n int) int
}

// straggler is a node that does not finish all epochs.
type straggler struct {
	name   string
	epochs int
}

// The values of CohortSettings.Draw.
const (
	selectBySeed  = "seed"
	selectByNumPy = "numpy"
)

// selector returns the one that the settings name.
func (s CohortSettings) selector() (selector, error) {
	switch s.Draw {
	case "", selectBySeed:
		return seedSelector{}, nil
	case selectByNumPy:
		return numpySelector{}, nil
	}
	return nil, setting.Errorf("cohort.draw", " is %.40q, want %s or %s", s.Draw, selectBySeed,
		selectByNumPy)
}

// seedSelector draws from the run's seed, with the function that a federation uses.
type seedSelector struct{}

func (seedSelector) cohort(_ int, seed uint64, there []string, n int) []string {
	return fedavg.Cohort(seed, there, n)
}

func (seedSelector) stragglers(
	round int, seed uint64, cohort []string, share float64, epochs int,
) (slow []straggler) {
	for _, name := range sampleShare("stragglers", round, seed, cohort, share) {
		s := straggler{name: name}
		if epochs > 1 {
			s.epochs = 1 + int(seeds.Derive("choir/epochs/v1", seed, name, uint64(round))%uint64(epochs-1))
		}
		slow = append(slow, s)
	}
	return slow
}

func (seedSelector) minStragglers(share float64, n int) int { return int(share * float64(n)) }

// sampleShare draws a share of the names for one purpose.
func sampleShare(use string, round int, seed uint64, names []string, share float64) []string {
	seed = seeds.Derive("choir/fleet/v1", seed, use, uint64(round))
	n := shareOf(share, len(names), seed)
	if n == 0 {
		return nil
	}
	return fedavg.Cohort(seed, names, n)
}

// numpySelector draws like the programs of FedProx (Li et al. 2020) and LEAF (Caldas et al. 2018):
// with NumPy's older generator, seeded with the number of the round, from 0. All runs then draw the
// same nodes, whatever their seed and strategy. FedProx §5 compares strategies that way.
type numpySelector struct{}

func (numpySelector) cohort(round int, _ uint64, there []string, n int) []string {
	return newNumPyRandomState(round-1).choice(there, n)
}

func (numpySelector) stragglers(
	round int, _ uint64, cohort []string, share float64, epochs int,
) (slow []straggler) {
	g := newNumPyRandomState(round - 1) // seeded again, as in those programs
	keeps := map[string]bool{}
	for _, name := range g.choice(cohort, numNonStragglers(share, len(cohort))) {
		keeps[name] = true
	}
	for _, name := range cohort {
		if keeps[name] {
			continue
		}
		s := straggler{name: name}
		if epochs > 1 {
			s.epochs = 1 + int(g.intN(uint32(epochs-1)))
		}
		slow = append(slow, s)
	}
	return slow
}

func (numpySelector) minStragglers(share float64, n int) int {
	return n - numNonStragglers(share, n)
}

// numNonStragglers is how many of n are not stragglers, rounded as Python rounds.
func numNonStragglers(share float64, n int) int {
	return int(math.RoundToEven(float64(n) * (1 - share)))
}

// numpyRandomState generates the numbers of numpy.random.RandomState.
type numpyRandomState struct{ *prng.MT19937 }

func newNumPyRandomState(seed int) numpyRandomState {
	g := numpyRandomState{prng.NewMT19937()}
	g.Seed(uint64(seed))
	return g
}

// intN draws a number from 0 to n-1 by masking and rejection. n is at least 1.
func (g numpyRandomState) intN(n uint32) uint32 {
	if n == 1 {
		return 0
	}
	mask := uint32(1)<<bits.Len32(n-1) - 1
	for {
		if v := g.Uint32() & mask; v < n {
			return v
		}
	}
}

// choice draws n names without replacement, in the order of drawing.
func (g numpyRandomState) choice(names []string, n int) []string {
	at := make([]int, len(names))
	for i := range at {
		at[i] = i
	}
	for i := len(at) - 1; i > 0; i-- {
		k := g.intN(uint32(i + 1))
		at[i], at[k] = at[k], at[i]
	}
	out := make([]string, min(n, len(at)))
	for i := range out {
		out[i] = names[at[i]]
	}
	return out
}
