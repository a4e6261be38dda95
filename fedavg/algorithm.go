package fedavg

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// Algorithm holds everything that the nodes and the server must agree on to train a model. It
// defines what a round computes, but not which nodes participate or which data they use. A node
// passes it to NewClient, and the server calls Combine.
type Algorithm struct {
	Network  *model.Network
	Strategy Strategy
	Rule     Rule              // robust rule; nil selects the weighted mean
	Local    model.TrainConfig // local training; Seed is set in each round
	Batch    int               // number of examples per training step
	// Grid is the quantisation grid. If Adaptive is set, call GridOf to get the current round's
	// grid instead.
	Grid     codec.Grid
	Adaptive bool // true if the quantisation grids change in each round; see Algorithm.At
	// OneGrid puts every update on Grid, even if it could use tiles; see Algorithm.Tiles.
	OneGrid bool
	// Coarse is true if nodes send smaller, less detailed histograms to train a tree model.
	Coarse bool
	// Stochastic selects stochastic rounding, seeded by the node and the round, instead of rounding
	// to the nearest grid point.
	Stochastic bool
	Clip       float64 // maximum L2 norm of each vector of an update; 0 means no limit
	WeightCap  int64   // maximum weight of an update, in [1, MaxWeight]
	// Public holds unlabelled inputs for strategies that need them on the server. It is nil on
	// nodes.
	Public []float32
	// Privacy holds the job's privacy settings if the job is private. Otherwise it holds only
	// the settings for secure aggregation.
	Privacy Privacy
	Sparse  bool // whether zeros are omitted from encoded updates
	// Recount is the number of rounds in each run of a recurring job, and 0 for other jobs. Some
	// recommenders count how often one item follows another. They use this field to find the first
	// round of each run, in which they recompute those counts.
	Recount uint64
	// Began is the number of rounds that preceded the training rounds of the job's current run.
	// Subtracting it from a round number gives the round's position within the run.
	Began uint64
	// Ends is the number of the last planned training round. If Began is 0, it locates the current
	// run of a recurring job.
	Ends  uint64
	First []float32 // initial parameters; if nil, the Initial method generates them

	// runningStats lists the parameters that hold running statistics, such as those of BatchNorm.
	// It comes from Settings.Running.
	runningStats []model.Range
	// steps holds the quantisation step sizes of the current round if the adaptive codec is used.
	// The At method sets it.
	steps    []int32
	plan     *tiles.Plan // the tiles of the current round; set by InTiles
	ownModel bool        // whether the model is a trainer's, or an imported network
	head     model.Head
	explicit explicitSettings
	devices  bool // whether the nodes are devices; see Settings.Population

	roundDecay    float64 // see LocalSettings.RoundDecay; 0 means no decay
	boundedCounts bool    // see Settings.BoundedCounts
}

// Initial returns the initial model parameters. The argument `t` holds the column statistics of the
// federation's rows. It is nil if the examples do not come from a table.
func (a *Algorithm) Initial(t *schemas.Statistics, seed uint64) []float32 {
	if a.First != nil {
		return slices.Clone(a.First)
	}
	return a.head.Initial(a.Network, t, seed)
}

// maxEpochs and maxLocalSteps limit a node's work in a round. A larger value suggests a typo, or a
// malicious coordinator that tries to keep nodes busy.
const maxEpochs, maxLocalSteps = 1000, 1_000_000

// Check returns an error that names the first invalid setting.
func (a *Algorithm) Check() error {
	if a.WeightCap < 1 || a.WeightCap > MaxWeight {
		return fmt.Errorf("weight cap is %d; expected 1 to %d", a.WeightCap, MaxWeight)
	}
	if err := a.Strategy.Needs().check(); err != nil {
		return err
	}
	if err := cmp.Or(a.checkCentral(), a.checkParts(), a.checkRunningStats(),
		a.checkSharedNoise()); err != nil {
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
		return setting.Errorf("local.epochs", " is %d; expected at most %d", a.Local.Epochs, maxEpochs)
	}
	if a.Local.Steps > maxLocalSteps {
		return setting.Errorf("local.steps", " is %d; expected at most %d", a.Local.Steps, maxLocalSteps)
	}
	if s, ok := a.Strategy.(checker); ok {
		return s.Check(a)
	}
	return nil
}

// checkLocalOptimiser returns an error if the local optimiser has no known total step length (see
// model.TrainConfig.Travel). Adaptive optimisers have none. Strategies call this method if they
// divide a node's delta by that length.
func (a *Algorithm) checkLocalOptimiser(mu float64) error {
	_, err := a.Local.Travel(1, mu)
	return setting.In("local", err)
}

// checker is implemented by strategies that are incompatible with some settings.
type checker interface{ Check(a *Algorithm) error }

// Each reports whether the server must keep the individual updates, not only their sum, until it
// combines them.
func (a *Algorithm) Each() bool { return a.Rule != nil || a.Strategy.Needs().Each }

// Shape returns the vector lengths, limits and encodings that this algorithm's updates must follow.
// The result does not cover the evaluation results that an update may also contain.
func (a *Algorithm) Shape() Shape {
	needs := a.Strategy.Needs()
	if a.plan != nil {
		return Shape{Tiles: a.plan, Scalars: a.scalarsLen(), WeightCap: a.maxWeight(),
			Coded: a.padsTiles()}
	}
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

// scalarsLen returns the number of integers in an update's Scalars.
func (a *Algorithm) scalarsLen() int { return scalarDigits*a.scalarCount() + ballotLen*a.ballots() }

// maxWeight returns the maximum weight of an update.
func (a *Algorithm) maxWeight() int64 {
	if a.Strategy.Needs().Uniform || mechanism.Central(a.Privacy) {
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

// FirstState returns the initial value of the state that the server keeps between rounds. All its
// values are zero.
//
// The state starts with the strategy's vectors. Some robust rules need their own result from the
// previous round, which is stored after those vectors. That result has as many vectors as an
// update, and is in units of the quantisation grid.
func (a *Algorithm) FirstState() [][]float32 { return a.zeros(a.stateVectors()) }

// stateVectors returns the number of vectors in the server's state.
func (a *Algorithm) stateVectors() int {
	needs := a.Strategy.Needs()
	if a.ruleHasMemory() {
		return needs.State + 1 + needs.Vectors
	}
	return needs.State
}

func (a *Algorithm) ruleHasMemory() bool { return a.Rule != nil && a.Rule.Needs().Memory }

// Trusts reports whether the robust rule needs a trusted update that the server computes itself, as
// FLTrust does.
func (a *Algorithm) Trusts() bool { return a.Rule != nil && a.Rule.Needs().Trusted }

// CheckCohort returns an error if the robust rule's guarantee does not hold for this number of
// updates. The error suggests values that would work.
func (a *Algorithm) CheckCohort(updates int) error {
	if a.Rule == nil {
		return nil
	}
	return setting.In("robust", a.Rule.Check(updates))
}

// Shared returns the part of the server's state that is sent to the nodes with the model.
func (a *Algorithm) Shared(state [][]float32) [][]float32 {
	return state[:a.Strategy.Needs().Shared]
}

// FirstMemory returns a node's initial strategy state, which is all zeros.
func (a *Algorithm) FirstMemory() [][]float32 { return a.zeros(a.Strategy.Needs().Memory) }

// trainedNetwork returns the part of the network that is trained by gradient descent, or the whole
// network if it has no such part. Strategies receive this network.
func (a *Algorithm) trainedNetwork() *model.Network {
	if a.Network == nil {
		return nil
	}
	return cmp.Or(a.Network.Trained(), a.Network)
}

// Size returns the length of a delta and of each state vector of a strategy. These vectors have one
// element for each parameter that is trained by gradient descent. They exclude frozen layers, and
// parameters that are obtained by counting, such as a recommender's counts of item pairs.
func (a *Algorithm) Size() int { return a.trainedNetwork().Size() - a.trainedNetwork().Frozen() }
