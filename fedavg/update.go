package fedavg

import (
	"fmt"
	"slices"

	"choir.example/internal/encoding/sparse"
	"choir.example/model"
)

// Limits on updates and sums. They guarantee that the int64 sums cannot overflow:
//
//   - Each coordinate has |q| ≤ 2^23, each weight is at least 1 and Σ weight ≤ 2^36, so
//     |Σ weight·q| ≤ 2^59 < 2^63.
//   - A scalar is already a sum over the update's examples, with |s| ≤ weight·2^23, so
//     |Σ s| ≤ 2^59 too.
//   - An evaluation's counts are at most MaxExamples = 2^20, and its loss is at most 2^20·2^26 =
//     2^46. A sum has at most MaxUpdates = 2^16 updates, so these totals are at most 2^62.
//
// Sum enforces the limit on the total weight, and Update.Check enforces the limits on each update.
const (
	MaxQ           = 1 << 23 // maximum magnitude of a vector's coordinate
	MaxWeight      = 1 << 20 // maximum weight of one update
	MaxTotalWeight = 1 << 36 // maximum total weight of one sum
	MaxUpdates     = 1 << 16 // maximum number of updates in one sum
	MaxExamples    = 1 << 20 // maximum number of examples in one evaluation
	// MaxParts is the maximum number of vectors, and of evaluations, in one update. Decoding
	// rejects more.
	MaxParts = 16
)

// Header binds an update to one attempt at one round, and to the model that training started from.
// If a node sends two different payloads for the same (Job, Round, Attempt), the coordinators
// record an incident.
type Header struct {
	Cluster string // name of the federation
	Job     string // name of the job
	Round   uint64 // round number within the job; 0 is the statistics round
	Attempt uint32 // attempt number within the round, starting at 1
	Node    string // name of the node that signs the payload
	// Plan is a digest of the round's settings, such as the job specification, the model, the seed
	// and the cohort.
	Plan  [32]byte
	Model [32]byte // blob id of the global model; zero in a statistics round
	// Salt is a secret that keeps readers of the log from testing a guess against the payload's
	// digest. It is encoded only if Node is a device.
	Salt [32]byte
}

// Update is one node's contribution to a round, quantised to integers.
type Update struct {
	// Vectors holds the quantised delta, followed by any extra vectors that the strategy sends.
	// Each coordinate is within ±MaxQ.
	Vectors [][]int32
	// Tiles takes the place of Vectors in a round with tiles. It holds the result of tiles.Plan.Round
	// or, in a masked round, of tiles.Plan.Hold. Its chunks are never modified.
	Tiles [][]byte
	// Support is nil except in a device's sparse update. Vectors then has one element, which holds
	// only the coordinates that Support lists. They may be zero. Such an update is always encoded in
	// the sparse format.
	Support *sparse.Support
	Scalars []int64 // sums over the node's examples (statistics), each within ±Weight·MaxQ
	Weight  int64   // number of examples that the update represents, in [1, Shape.WeightCap]
	// Evaluations holds the node's evaluation results. In a training round, they are for the model
	// that the node received. In an evaluation round, there is one for each candidate model, in
	// order.
	Evaluations []model.Evaluation
	// Differences compares the evaluated models in a masked job that needs no complete fixed sets.
	// Only secure aggregation transmits it.
	Differences []int64
	// Cut counts the coordinates in Vectors that were clamped to the range of the quantisation
	// grid. If the node does not report this count, Cut.Updates is 0; otherwise it is 1.
	Cut    Cut
	Sparse bool // whether to omit zeros when encoding Vectors (or Scalars, if Vectors is empty)
	// Bits is the number of bits used to encode each coordinate. If Bits is 0, coordinates are
	// encoded in whole bytes. Whole bytes are also used if that makes the encoding shorter. This
	// field requires protocol version 3 or later.
	Bits int
	// Coded selects the entropy-coded, padded encoding. It overrides Sparse and Bits.
	Coded bool
}

// Cut counts saturated coordinates, which were outside the quantisation grid's range and were
// clamped to it. If Updates is 0, no update reported a count. Nodes that use protocol version 1
// never report a count.
type Cut struct {
	Updates     int64 // number of updates that reported a count
	Coordinates int64 // number of saturated coordinates in those updates
}

func (c *Cut) add(o Cut, sign int64) {
	c.Updates += sign * o.Updates
	c.Coordinates += sign * o.Coordinates
}

// check returns an error if c is impossible for the given numbers of updates and coordinates.
func (c Cut) check(updates, coordinates int64) error {
	if c.Updates < 0 || c.Updates > updates || c.Coordinates < 0 ||
		c.Coordinates > c.Updates*coordinates {
		return fmt.Errorf("invalid saturation count: %d saturated coordinates in %d of %d updates with "+
			"%d coordinates each", c.Coordinates,
			c.Updates, updates, coordinates)
	}
	return nil
}

func lengths[T any](vectors [][]T) (n int64) {
	for _, v := range vectors {
		n += int64(len(v))
	}
	return n
}

// length returns the number of coordinates of vector i, including those that Support omits.
func (u *Update) length(i int) int {
	if u.Support != nil {
		return u.Support.Len
	}
	return len(u.Vectors[i])
}

// Clone returns a copy that shares no mutable memory with u.
func (u *Update) Clone() *Update {
	c := *u
	c.Vectors = slices.Clone(u.Vectors)
	for i, v := range c.Vectors {
		c.Vectors[i] = slices.Clone(v)
	}
	c.Scalars, c.Evaluations = slices.Clone(u.Scalars), slices.Clone(u.Evaluations)
	c.Differences = slices.Clone(u.Differences)
	return &c
}
