package simulate

import (
	"math"
	"math/bits"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"

	"gonum.org/v1/gonum/mathext/prng"
)

// selector samples the cohort and the stragglers of a round.
type selector interface {
	// cohort samples n of the available nodes, which are given in index order.
	cohort(round int, seed uint64, there []string, n int) []string

	// stragglers picks a fraction of the cohort as stragglers, which are nodes that do not finish
	// all local epochs. The cohort must be in the order in which it was sampled. A straggler
	// finishes at least one epoch, unless the round has only one epoch.
	stragglers(round int, seed uint64, cohort []string, share float64, epochs int) []straggler

	// minStragglers returns the minimum number of stragglers in a cohort of n nodes.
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
	selectBySize  = "size"
)

// newSelector returns the selector that the setting cohort.draw names.
func newSelector(t *trial) (selector, error) {
	draw := t.exp.Cohort.Draw
	switch draw {
	case "", selectBySeed:
		return seedSelector{}, nil
	case selectByNumPy:
		return numpySelector{}, nil
	case selectBySize:
		return newSizeSelector(t)
	}
	return nil, setting.Errorf("cohort.draw", " is %.40q; expected %s, %s or %s", draw,
		selectBySeed, selectByNumPy, selectBySize)
}

// seedSelector samples nodes with the same function as a real federation. The sample is determined
// by the run's seed.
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

// sampleShare samples a fraction of the names. The first argument names the purpose of the sample;
// each purpose has an independent random stream.
func sampleShare(use string, round int, seed uint64, names []string, share float64) []string {
	seed = seeds.Derive("choir/fleet/v1", seed, use, uint64(round))
	n := shareOf(share, len(names), seed)
	if n == 0 {
		return nil
	}
	return fedavg.Cohort(seed, names, n)
}

// numpySelector samples nodes in the same way as the code of FedProx (Li et al. 2020) and LEAF
// (Caldas et al. 2018). It uses NumPy's legacy generator, seeded with the zero-based round number.
// All runs therefore sample the same nodes, regardless of seed and strategy. FedProx §5 compares
// strategies in this way.
type numpySelector struct{}

func (numpySelector) cohort(round int, _ uint64, there []string, n int) []string {
	return newNumPyRandomState(round-1).choice(there, n)
}

func (numpySelector) stragglers(
	round int, _ uint64, cohort []string, share float64, epochs int,
) (slow []straggler) {
	// Seed a new generator with the same seed that was used to sample the cohort. The published
	// code of FedProx and LEAF does the same.
	g := newNumPyRandomState(round - 1)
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

// numNonStragglers returns the number of nodes out of n that are not stragglers. It rounds half to
// even, as Python does.
func numNonStragglers(share float64, n int) int {
	return int(math.RoundToEven(float64(n) * (1 - share)))
}

// numpyRandomState generates the same random numbers as numpy.random.RandomState.
type numpyRandomState struct{ *prng.MT19937 }

func newNumPyRandomState(seed int) numpyRandomState {
	g := numpyRandomState{prng.NewMT19937()}
	g.Seed(uint64(seed))
	return g
}

// intN returns a random number from 0 to n-1, using masked rejection sampling. n must be at least
// 1.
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

// choice samples n names without replacement, and returns them in sampling order.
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
