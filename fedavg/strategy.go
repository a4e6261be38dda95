package fedavg

import (
	"fmt"

	"choir.example/model"
)

// A Strategy is a federated learning algorithm. Its Local method defines how a node trains the
// model that it received, and its Server method defines how the updates become the next model.
// Implementations follow the structure of their papers. Simulations and real federations run the
// same code. A strategy holds only settings. Anything that must persist between rounds is passed
// in, as Local.Memory on a node or Round.State on the server.
//
// Local runs on the node, in the training goroutine. Server runs wherever the round's updates are
// combined. To give bit-identical results on every processor, Server may use only + − × ÷ and
// square roots in float64, with explicit rounding. FedDF is the only exception, because its server
// trains a model.
//
// A strategy that is incompatible with some models or local training settings also has a method
// Check(*Algorithm) error, whose error names the incompatible setting. Algorithm.Check calls it.
type Strategy interface {
	Needs() Needs
	Local(l *Local) error
	Server(r *Round) error
}

// Needs declares what a strategy requires in addition to the model and the sum of the deltas. The
// zero value requires nothing extra.
type Needs struct {
	Uniform bool // every update has weight 1, regardless of its number of examples
	Partial bool // slow nodes may train for fewer epochs than other nodes
	Vectors int  // number of extra model-sized vectors in an update, at most MaxParts-1
	// Scalars is the number of scalar values in an update. They are averaged like the delta, with a
	// precision of 2^-23 and a maximum magnitude of 2^22.
	Scalars int
	Each    bool // Server reads the individual updates, not only their sum
	Public  bool // Server reads the unlabelled inputs in Algorithm.Public
	Memory  int  // number of model-sized vectors that a node keeps between rounds
	State   int  // number of model-sized vectors that the server keeps between rounds
	Shared  int  // number of leading State vectors that are sent to nodes with the model
}

// Local is the input and output of Strategy.Local for one node in one round.
type Local struct {
	// Network is the model's architecture. Global and Params hold its parameters, excluding frozen
	// tensors.
	Network *model.Network
	Global  []float32 // the global model that the node received; read-only
	// Params starts as a copy of Global and is trained in place. The final difference between
	// Params and Global is the delta.
	Params []float32
	Shared [][]float32 // the first Needs.Shared vectors of the server's state; read-only
	// Memory holds the Needs.Memory vectors that the node keeps between rounds. They are zero in
	// the node's first round. The strategy updates them in place; see Client.Memory.
	Memory  [][]float32
	Vectors [][]float32 // output: Needs.Vectors extra vectors, initially zero
	Scalars []float64   // output: Needs.Scalars values, initially zero
	// Scale multiplies the delta before it is clipped and encoded. It is 1 unless the strategy
	// changes it.
	Scale float64
	// Weight is the weight of the update, in [1, Cap]. Unless the strategy changes it, it is
	// Examples, or 1 with Needs.Uniform.
	Weight   int64
	Cap      int64 // maximum weight
	Examples int   // number of examples that the node trains on
	// Epochs is the job's number of epochs, which is the same for all nodes. Config.Epochs may be
	// lower on a slow node.
	Epochs int
	// Config holds the job's local training settings. The strategy may change them before it calls
	// Train.
	Config model.TrainConfig

	client *Client
	work   *Work
	train  func(cfg model.TrainConfig) (model.Training, error)
	loss   func() (float64, error)
	// correction describes the gradient modification in Config.Adjust in a form that an external
	// trainer can apply. It is nil if the strategy has provided no such description.
	correction *gradientCorrection
}

// Train trains Params on the node's examples, using Config.
func (l *Local) Train() (model.Training, error) { return l.train(l.Config) }

// Loss returns the mean loss of the global model on the node's examples.
func (l *Local) Loss() (float64, error) { return l.loss() }

// Touched returns the ranges of Params that Train may have changed. They cover everything except
// the embedding rows that none of the node's examples uses. A strategy that limits its work on
// Vectors and Memory to these ranges avoids the cost of the unused rows.
func (l *Local) Touched() []model.Range { return l.client.engine.touchedRanges() }

// Round is the input and output of Strategy.Server. It holds the cohort's aggregated updates.
type Round struct {
	// Network is the model's architecture. Global and Next hold its parameters, excluding frozen
	// tensors.
	Network *model.Network
	Global  []float32 // the global model that the nodes received; read-only
	Next    []float32 // a copy of Global, which Server turns into the next model
	// State holds the Needs.State vectors that the server keeps between rounds. They are zero in
	// the first round. The strategy updates them in place.
	State [][]float32
	Count int      // number of updates in the round
	Fleet int      // number of nodes in the federation, of which Count participated
	Each  []Single // the individual updates, sorted by node; nil unless Needs.Each is set
	// Public holds the concatenated unlabelled inputs if Needs.Public is set. It is read-only.
	Public []float32

	means   [][]float64 // aggregated vectors, starting with the delta
	scalars []float64

	params    []float32       // the global model, including frozen tensors; read-only
	trainable trainableRanges // the ranges of params that make up Global
}

// Single is one node's update.
type Single struct {
	Node   string
	Weight int64
	Delta  []float32 // in parameter units
}

// Delta returns the aggregated change of the model, in parameter units. It is the weighted mean of
// the deltas or, if the job uses robust aggregation, the result of that Rule. The slice belongs to
// r, and the strategy may modify it.
func (r *Round) Delta() []float64 { return r.means[0] }

// Vector is like Delta, but returns the aggregate of the updates' i-th extra vector
// (Local.Vectors[i]).
func (r *Round) Vector(i int) []float64 { return r.means[1+i] }

// Scalar returns the weighted mean of the updates' i-th scalars. With robust aggregation, it
// returns their median instead.
func (r *Round) Scalar(i int) float64 { return r.scalars[i] }

// Share returns the fraction of the federation's nodes that participated, written |S|/N in papers.
func (r *Round) Share() float64 { return float64(r.Count) / float64(r.Fleet) }

// Move sets Next to Global + rate·delta, rounding to float32 only once.
func (r *Round) Move(rate float64, delta []float64) {
	for i, d := range delta {
		r.Next[i] = float32(float64(r.Global[i]) + float64(rate*d))
	}
}

// check returns an error if the counts in n are invalid or exceed what an update can hold.
func (n Needs) check() error {
	if n.Vectors < 0 || n.Vectors > MaxParts-1 || n.Scalars < 0 || n.Memory < 0 || n.State < 0 ||
		n.Shared < 0 || n.Shared > n.State {
		return fmt.Errorf("the strategy's requirements are invalid or exceed the limits of an "+
			"update: %+v", n)
	}
	return nil
}
