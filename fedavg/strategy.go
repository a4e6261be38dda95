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
	Each    bool // the server needs each update, not only their sum
	Public  bool // the server needs the unlabelled inputs in Algorithm.Public
	Memory  int  // number of model-sized vectors that a node keeps between rounds
	State   int  // number of model-sized vectors that the server keeps between rounds
	Shared  int  // how many of the first vectors in Round.State are sent to nodes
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
	Shared [][]float32 // server state that is sent to nodes (see Needs.Shared); read-only
	// Memory holds the vectors that the node keeps between rounds; Needs.Memory sets their number.
	// They are zero in the node's first round. The strategy updates them in place; see
	// Client.Memory.
	Memory  [][]float32
	Vectors [][]float32 // output: extra vectors (see Needs.Vectors), initially zero
	Scalars []float64   // output: scalar values (see Needs.Scalars), initially zero
	// Scale multiplies the delta before it is clipped and encoded. It is 1 unless the strategy
	// changes it.
	Scale float64
	// Weight is the weight of the update, between 1 and the `Cap` field. It starts as the node's
	// number of examples, or as 1 if Needs.Uniform is set. The strategy may change it.
	Weight   int64
	Cap      int64 // maximum weight
	Examples int   // number of examples that the node trains on
	// Epochs is the job's number of epochs, which is the same for all nodes. Config.Epochs may be
	// lower on a slow node.
	Epochs int
	// Config holds the job's local training settings, with this round's learning rate. The strategy
	// may change them before it calls Train.
	Config model.TrainConfig
	// Trained is the result of the latest call to Train.
	Trained model.Training

	client *Client
	work   *Work
	train  func(cfg model.TrainConfig) (model.Training, error)
	loss   func() (float64, error)
	// correction lets an external trainer modify gradients in the same way as Config.Adjust. It is
	// nil if the strategy has not provided one.
	correction *gradientCorrection
}

// Train trains l.Params on the node's examples, with the settings in l.Config.
func (l *Local) Train() (_ model.Training, err error) {
	l.Trained, err = l.train(l.Config)
	return l.Trained, err
}

// Loss returns the mean loss of the global model on the node's examples.
func (l *Local) Loss() (float64, error) { return l.loss() }

// Touched returns the ranges of l.Params that training may have changed. The ranges omit only the
// embedding rows that the node's examples never use. To save time, a strategy can process only
// these ranges of l.Vectors and l.Memory.
func (l *Local) Touched() []model.Range { return l.client.engine.touchedRanges() }

// Round is the input and output of Strategy.Server. It holds the cohort's aggregated updates.
type Round struct {
	// Network is the model's architecture. Global and Next hold its parameters, excluding frozen
	// tensors.
	Network *model.Network
	Global  []float32 // the global model that the nodes received; read-only
	Next    []float32 // output: the next model; starts as a copy of the global model
	// State holds the vectors that the server keeps between rounds; Needs.State sets their number.
	// They are zero in the first round. The strategy updates them in place.
	State [][]float32
	Count int      // number of updates in the round
	Fleet int      // total number of nodes in the federation
	Each  []Single // the individual updates, sorted by node; nil unless Needs.Each is set
	// Public holds the concatenated unlabelled inputs if Needs.Public is set. It is read-only.
	Public []float32

	means   [][]float64 // aggregated vectors, starting with the delta
	scalars []float64

	params    []float32       // the global model, including frozen tensors; read-only
	trainable trainableRanges // locations of the trainable parameters in r.params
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
