package fedavg

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/model/codec"
)

// Algorithm is everything that nodes and the server must agree on to train a model together: what a
// round does, apart from who takes part and on which data. A node makes a Client from it; the
// server calls Combine.
type Algorithm struct {
	Network  *model.Network
	Strategy Strategy
	Rule     Rule              // nil for the weighted mean, which needs only the sum
	Local    model.TrainConfig // of one node; Seed is set for each round
	Batch    int               // examples of a step
	Grid     codec.Grid        // of the vectors of an update; if Adaptive, only the first: see GridOf
	Adaptive bool              // whether each round has grids of its own, see At
	Coarse   bool              // whether trees learn from coarse histograms
	// whether coordinates are rounded at random, seeded by the node and round, instead of to the
	// nearest
	Stochastic bool
	Clip       float64 // largest L2 norm of each vector of an update; 0 for no bound
	WeightCap  int64   // largest weight of an update, in [1, MaxWeight]
	// unlabelled inputs for a strategy that needs them on the server; nil on nodes
	Public  []float32
	Privacy Privacy   // has only the keys of masks, unless nodes must train with Work.Private
	Sparse  bool      // whether updates are sent without their zeros
	Recount uint64    // rounds after which a model's counts are made anew; 0: never
	Began   uint64    // number from which the rounds of a recurring job's present run count
	First   []float32 // parameters of the first model; nil: Initial makes them

	runningStats []model.Range // see Settings.Running
	steps        []int32       // see At
	head         model.Head
	explicit     explicitSettings
}

// Initial returns the parameters of the first model. t are the statistics of the federation's rows;
// nil if examples are not rows.
func (a *Algorithm) Initial(t *schemas.Statistics, seed uint64) []float32 {
	if a.First != nil {
		return slices.Clone(a.First)
	}
	return a.head.Initial(a.Network, t, seed)
}

// maxEpochs bounds a node's work in a round. A larger number is a typing error, or a coordinator
// that keeps nodes busy.
const maxEpochs = 1000

// Check returns an error that names the first invalid setting.
func (a *Algorithm) Check() error {
	if a.WeightCap < 1 || a.WeightCap > MaxWeight {
		return fmt.Errorf("weight cap %d, want 1 to %d", a.WeightCap, MaxWeight)
	}
	if err := a.Strategy.Needs().check(); err != nil {
		return err
	}
	if err := cmp.Or(a.checkParts(), a.checkRunningStats(), a.checkSharedNoise()); err != nil {
		return err
	}
	if s, ok := a.Strategy.(Asynchronous); ok {
		if err := a.checkAsynchronous(s); err != nil {
			return err
		}
	}
	if err := a.Network.CheckBatch(a.Batch); err != nil {
		return err
	}
	if err := a.Local.Validate(); err != nil {
		return err
	}
	if a.Local.LogitAdjustment {
		if err := a.Network.CheckLogitAdjustment(); err != nil {
			return setting.At("local.logit_adjustment", fmt.Errorf("local: %w", err))
		}
	}
	if a.Local.Negatives > 0 {
		if err := a.trainedNetwork().CheckNegatives(); err != nil {
			return setting.At("local.negatives", fmt.Errorf("local: %w", err))
		}
	}
	if a.Local.Epochs > maxEpochs {
		return setting.Errorf("local.epochs", " is %d, want at most %d", a.Local.Epochs, maxEpochs)
	}
	if s, ok := a.Strategy.(checker); ok {
		return s.Check(a)
	}
	return nil
}

// checkLocalOptimiser rejects local optimisers whose total step length is unknown, for strategies
// that divide by it.
func (a *Algorithm) checkLocalOptimiser(mu float64) error {
	_, err := a.Local.Travel(1, mu)
	return setting.In("local", err)
}

// checker is implemented by strategies that do not fit every algorithm.
type checker interface{ Check(a *Algorithm) error }

// Each reports whether updates must be kept one by one until they are combined.
func (a *Algorithm) Each() bool { return a.Rule != nil || a.Strategy.Needs().Each }

// Shape describes the updates of this algorithm, without their evaluations.
func (a *Algorithm) Shape() Shape {
	needs := a.Strategy.Needs()
	s := Shape{Scalars: a.scalarsLen(), WeightCap: a.maxWeight(), Sparse: a.Sparse,
		Summed: mechanism.SharesNoise(a.Privacy), Coded: a.Adaptive, Ballots: a.ballots()}
	if a.Grid.Bits <= maxBits {
		s.Bits = a.Grid.Bits
	}
	for range 1 + needs.Vectors {
		s.Vectors = append(s.Vectors, a.Size())
	}
	if a.Clip > 0 {
		s.ClipSquared = a.GridOf(0).ClipSquared(a.Clip)
	}
	return s
}

// scalarsLen is the number of integers in an update's Scalars.
func (a *Algorithm) scalarsLen() int { return scalarDigits*a.scalarCount() + ballotLen*a.ballots() }

// maxWeight is the largest weight that an update may have.
func (a *Algorithm) maxWeight() int64 {
	if a.Strategy.Needs().Uniform {
		return 1
	}
	if p := a.Privacy; mechanism.SharesNoise(p) {
		return min(a.WeightCap, int64(mechanism.MaxSampled/p.SampleRate))
	}
	return a.WeightCap
}

// zeros returns n zero vectors of the model's length.
func (a *Algorithm) zeros(n int) [][]float32 {
	vs := make([][]float32, n)
	for i := range vs {
		vs[i] = make([]float32, a.Size())
	}
	return vs
}

// FirstState is the server's state before the first round, all zeros. The strategy's vectors come
// first. Behind them come those that the robust rule remembers, on the grid: one for each vector of
// an update.
func (a *Algorithm) FirstState() [][]float32 { return a.zeros(a.stateVectors()) }

// stateVectors is the number of vectors in the server's state.
func (a *Algorithm) stateVectors() int {
	needs := a.Strategy.Needs()
	if a.hasClientState() {
		return needs.State + 1 + needs.Vectors
	}
	return needs.State
}

func (a *Algorithm) hasClientState() bool { return a.Rule != nil && a.Rule.Needs().Memory }

// Trusts reports whether a round needs an update made by the server itself.
func (a *Algorithm) Trusts() bool { return a.Rule != nil && a.Rule.Needs().Trusted }

// CheckCohort returns an error if the robust rule cannot keep its promise with this number of
// updates. The error names numbers that would work.
func (a *Algorithm) CheckCohort(updates int) error {
	if a.Rule == nil {
		return nil
	}
	return setting.In("robust", a.Rule.Check(updates))
}

// Shared is the part of the server's state that goes to the nodes with the model.
func (a *Algorithm) Shared(state [][]float32) [][]float32 {
	return state[:a.Strategy.Needs().Shared]
}

// FirstMemory is what a node remembers before its first round: zeros.
func (a *Algorithm) FirstMemory() [][]float32 { return a.zeros(a.Strategy.Needs().Memory) }

// trainedNetwork is the network that strategies see.
func (a *Algorithm) trainedNetwork() *model.Network {
	if a.Network == nil {
		return nil
	}
	return cmp.Or(a.Network.Trained(), a.Network)
}

// Size is the length of a delta, and of the vectors that a strategy keeps. They cover the
// parameters that learn by gradients, in order: not those of frozen layers, and no counts.
func (a *Algorithm) Size() int { return a.trainedNetwork().Size() - a.trainedNetwork().Frozen() }
