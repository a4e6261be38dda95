package fedavg

import (
	"fmt"
	"slices"

	"choir.example/model"
)

// Bounds of the public grid. They make an overflow of the int64 sums impossible:
//
//	|q| ≤ 2^23 and Σ weight ≤ 2^36, each weight ≥ 1, so |Σ weight·q| ≤ 2^23 · 2^36 = 2^59 < 2^63;
//	a scalar is itself a sum over the update's examples, |s| ≤ weight · 2^23, so |Σ s| ≤ 2^59, too;
//	an evaluation's counts are at most MaxExamples = 2^20 and its loss at most 2^20 · 2^26 = 2^46,
//	and there are at most MaxUpdates = 2^16 updates in a sum, so those sums stay below 2^62.
//
// Sum enforces the bound on the total weight, and Check the others.
const (
	MaxQ           = 1 << 23 // largest magnitude of a vector's coordinate
	MaxWeight      = 1 << 20 // largest weight of one update
	MaxTotalWeight = 1 << 36 // largest sum of weights in one sum
	MaxUpdates     = 1 << 16 // most updates in one sum
	MaxExamples    = 1 << 20 // most examples in one evaluation
	// most vectors, and most evaluations, in one update; encodings with more are rejected
	MaxParts = 16
)

// Header binds an update to one attempt at one round and to the model it started from. Two
// different payloads from one node for the same (Job, Round, Attempt) are an incident.
type Header struct {
	Cluster string   // name of the federation
	Job     string   // name of the job
	Round   uint64   // of the job; 0 is the statistics round
	Attempt uint32   // number of the attempt at this round, from 1
	Node    string   // name of the node that signs
	Plan    [32]byte // digest of the round's plan, as recorded
	Model   [32]byte // blob id of the global model; zero in a statistics round
}

// Update is what one node contributes, as integers.
type Update struct {
	// coordinates on the grid, each in ±MaxQ: the delta, and what else the strategy sends
	Vectors [][]int32
	Scalars []int64 // sums over the node's examples (statistics), each in ±Weight·MaxQ
	Weight  int64   // in [1, cap]: the number of examples behind Vectors and Scalars
	// of the received model in training rounds, of each candidate in order in evaluation rounds
	Evaluations []model.Evaluation
	Cut         Cut  // of Vectors; Updates is 1 if it was counted
	Sparse      bool // whether the encoding leaves out the zeros of Vectors, or of Scalars alone
	// bits that the encoding gives a coordinate, unless whole bytes are shorter; 0 for whole bytes.
	// Coordinators read it from protocol 3 on
	Bits int
	// whether the encoding is entropy-coded and padded, whatever Sparse and Bits say
	Coded bool
}

// Cut counts the coordinates that lay outside the grid's range and were sent as its limit. If
// Updates is 0, nobody counted; nodes with protocol V1 do not.
type Cut struct {
	Updates     int64 // number of updates that counted
	Coordinates int64 // outside the range, in those updates
}

func (c *Cut) add(o Cut, sign int64) {
	c.Updates += sign * o.Updates
	c.Coordinates += sign * o.Coordinates
}

// check returns an error for counts that this number of updates and coordinates cannot have.
func (c Cut) check(updates, coordinates int64) error {
	if c.Updates < 0 || c.Updates > updates || c.Coordinates < 0 ||
		c.Coordinates > c.Updates*coordinates {
		return fmt.Errorf("%d coordinates cut in %d of %d updates of %d coordinates", c.Coordinates,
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

// Clone returns a copy that shares no memory with u.
func (u *Update) Clone() *Update {
	c := *u
	c.Vectors = slices.Clone(u.Vectors)
	for i, v := range c.Vectors {
		c.Vectors[i] = slices.Clone(v)
	}
	c.Scalars, c.Evaluations = slices.Clone(u.Scalars), slices.Clone(u.Evaluations)
	return &c
}
