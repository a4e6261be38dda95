package fedavg

import (
	"fmt"

	"choir.example/model"
)

// A Strategy is a federated algorithm in two halves: what a node does with the model it received,
// and what the server makes of the updates. Each half reads like its paper. Simulations and real
// federations call the same code. A strategy holds only settings. What must outlast a round is the
// node's memory or the server's state, which are passed in.
//
// Local runs on the node, in the goroutine that trains. Server runs wherever the round is combined.
// To give the same bits on every processor, Server may use only + − × ÷ and square roots in
// float64, with explicit rounding. FedDF is the one exception, because its server trains a model.
//
// A strategy that does not fit every model or every local training also has a method
// Check(*Algorithm) error, which names the setting it cannot work with. Algorithm.Check calls it.
type Strategy interface {
	Needs() Needs
	Local(l *Local) error
	Server(r *Round) error
}

// Needs is what a strategy uses beside a model and a sum. The zero value means nothing more.
type Needs struct {
	Uniform bool // every update has weight 1, however many examples its node has
	Partial bool // slow nodes may train fewer epochs than the others
	Vectors int  // vectors of the model's length in an update beside the delta, at most MaxParts-1
	// numbers in an update that are averaged like the delta; precise to 2^-23, at most 2^22 in
	// magnitude
	Scalars int
	Each    bool // Server reads every update, not only their sum
	Public  bool // Server reads the unlabelled inputs in Algorithm.Public
	Memory  int  // vectors of the model's length that a node keeps from round to round
	State   int  // vectors of the model's length that the server keeps
	Shared  int  // number of these vectors, the first ones, that nodes receive with the model
}

// Local is one node's work in one round, as the strategy's method Local sees it.
type Local struct {
	// the model that Global and Params are parameters of; they leave out its frozen tensors
	Network *model.Network
	Global  []float32 // the model that the node received; read only
	// starts equal to Global and is trained in place; the difference at the end is the delta
	Params []float32
	Shared [][]float32 // of the server's state, Needs.Shared; read only
	// the node's memory, Needs.Memory vectors; zeros in its first round. Changed in place, see
	// Client.Memory
	Memory  [][]float32
	Vectors [][]float32 // output: Needs.Vectors vectors, zeros at first
	Scalars []float64   // output: Needs.Scalars numbers, zeros at first
	// factor of the delta, applied before it is clipped and encoded: 1 unless the strategy sets it
	Scale float64
	// weight of the update, in [1, Cap]: Examples, or 1 with Needs.Uniform, unless the strategy sets
	// it
	Weight   int64
	Cap      int64 // largest weight
	Examples int   // number of examples that the node trains on
	// epochs of the job, the same for all nodes; a slow node has fewer in Config
	Epochs int
	// the job's local training; the strategy may change it before it calls Train
	Config model.TrainConfig

	client     *Client
	work       *Work
	train      func(cfg model.TrainConfig) (model.Training, error)
	loss       func() (float64, error)
	correction *gradientCorrection // what Config.Adjust does; nil if unknown
}

// Train trains Params by Config on the node's examples.
func (l *Local) Train() (model.Training, error) { return l.train(l.Config) }

// Loss is the mean loss of Global on the node's examples.
func (l *Local) Loss() (float64, error) { return l.loss() }

// Touched returns the parts of Params that Train may have changed: everything except the embedding
// rows that no example of the node reads. A strategy that only touches these parts of its vectors
// and memory costs no more than what is learnt.
func (l *Local) Touched() []model.Range { return l.client.engine.touchedRanges() }

// Round is a cohort's combined updates, as the strategy's method Server sees them.
type Round struct {
	// the model that Global and Next are parameters of; they leave out its frozen tensors
	Network *model.Network
	Global  []float32 // the model that the nodes received; read only
	Next    []float32 // the next model: starts equal to Global and is changed in place
	// the server's Needs.State vectors; zeros in the first round. Changed in place
	State [][]float32
	Count int      // updates
	Fleet int      // nodes in the federation, of which Count took part
	Each  []Single // every update, sorted by node, if Needs.Each; nil otherwise
	// unlabelled inputs, one example after the other, if Needs.Public; read only
	Public []float32

	means   [][]float64 // combined vectors, the delta first
	scalars []float64

	params    []float32       // the received model with its frozen tensors; read only
	trainable trainableRanges // of Global in params
}

// Single is one node's update.
type Single struct {
	Node   string
	Weight int64
	Delta  []float32 // in units of a parameter
}

// Delta is the combined change of the model, in units of a parameter: the weighted mean of the
// deltas, or what a robust rule makes of them. It belongs to r and may be changed.
func (r *Round) Delta() []float64 { return r.means[0] }

// Vector is the same for the i-th of the update's other vectors.
func (r *Round) Vector(i int) []float64 { return r.means[1+i] }

// Scalar is the weighted mean of the i-th scalar.
func (r *Round) Scalar(i int) float64 { return r.scalars[i] }

// Share is the share of the federation that took part, |S|/N in papers.
func (r *Round) Share() float64 { return float64(r.Count) / float64(r.Fleet) }

// Move is Next = Global + rate·delta, rounded once.
func (r *Round) Move(rate float64, delta []float64) {
	for i, d := range delta {
		r.Next[i] = float32(float64(r.Global[i]) + float64(rate*d))
	}
}

// check returns an error if no update can meet the needs.
func (n Needs) check() error {
	if n.Vectors < 0 || n.Vectors > MaxParts-1 || n.Scalars < 0 || n.Memory < 0 || n.State < 0 ||
		n.Shared < 0 || n.Shared > n.State {
		return fmt.Errorf("the strategy needs more than an update can have: %+v", n)
	}
	return nil
}
