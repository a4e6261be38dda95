// Package partition divides a central data set among simulated nodes, for the experiments in
// package simulate. A partition can be IID, or skewed by label, quantity or feature distribution.
//
//	p, err := partition.Settings{Kind: "dirichlet", Nodes: 100, Alpha: .5}.Partitioner()
//	parts, err := partition.Divide(p, examples, 100, seed)
//	page += partition.NewPicture(parts, examples).SVG()
//
// A part is the list of one node's example indices; the examples are not copied. Every built-in
// kind assigns each example to exactly one node, and is deterministic for the same arguments. To
// add a kind of partition, implement Partitioner. This package does not depend on models and reads
// no files.
package partition

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"choir.example/internal/config/setting"
)

// Examples describes the examples that a Partitioner divides.
type Examples struct {
	Labels []int32 // class of each example; all 0 if the examples do not have a single class label
	// Classes is the number of classes, so labels range from 0 to Classes-1. It is 1 if there are
	// no labels.
	Classes int
	// Columns maps each column name to the examples' values in that column. The values are encoded
	// as group numbers, starting at 0.
	Columns map[string][]int32
	// Natural is the column that identifies the examples' original owners. It is empty if there is
	// none.
	Natural string
}

// Partitioner assigns examples to nodes.
type Partitioner interface {
	// Divide returns the indices of each node's examples. Every node must get at least one example,
	// and no duplicates. Two nodes may share an example, although the built-in partitioners never
	// do this. rng must be the only source of randomness. The number of nodes is at least 1 and at
	// most the number of examples.
	Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error)
}

// sized is a Partitioner that provides a default number of nodes.
type sized interface {
	Partitioner
	Nodes(x Examples) int
}

// Distorter is a Partitioner that also modifies each node's feature values.
type Distorter interface {
	Partitioner
	// Distort modifies the feature values of one node's examples in place. `node` is the node's
	// index, starting at 0.
	//
	// Distort is called before each local training, with a copy of all the node's examples in the
	// order that Divide returned them. It must make the same changes every time. For a given node,
	// rng has the same seed in every call. Different nodes have different seeds.
	Distort(node, nodes int, values []float32, rng *rand.Rand)
}

// defaultNodes is the number of nodes if neither the settings nor the data determine it.
const defaultNodes = 10

// Divide assigns the examples to nodes using p. If nodes is 0, the default number is used. Divide
// returns an error if p leaves a node without examples, uses an index that does not exist, or gives
// a node the same example twice.
func Divide(p Partitioner, x Examples, nodes int, seed uint64) ([][]int32, error) {
	n := len(x.Labels)
	if nodes == 0 {
		nodes = defaultNodes
		if s, ok := p.(sized); ok {
			nodes = s.Nodes(x)
		}
	}
	if nodes < 1 || nodes > n {
		return nil, setting.At("partition.nodes",
			fmt.Errorf("partition: %d nodes for %d examples; expected 1 to %d nodes", nodes, n, n))
	}
	for i, l := range x.Labels {
		if l < 0 || int(l) >= x.Classes {
			return nil, setting.Errorf("partition", ": example %d has label %d; expected 0 to %d", i, l,
				x.Classes-1)
		}
	}
	parts, err := p.Divide(x, nodes, rand.New(rand.NewPCG(seed, 0x706172746974696f)))
	if err != nil {
		return nil, setting.In("partition", err)
	}
	return parts, check(parts, n, nodes)
}

// check returns an error if parts is not a valid partition.
func check(parts [][]int32, examples, nodes int) error {
	if len(parts) != nodes {
		return setting.Errorf("partition", ": the partitioner returned %d parts for %d nodes",
			len(parts), nodes)
	}
	// `holders` records, for each example, the last node found so far that holds it. Nodes are
	// numbered from 1, and 0 means none.
	holders := make([]int32, examples)
	for i, part := range parts {
		if len(part) == 0 {
			return setting.Errorf("partition", ": node %d of %d has no examples", i+1, nodes)
		}
		for _, e := range part {
			if e < 0 || int(e) >= examples {
				return setting.Errorf("partition", ": node %d has example index %d; expected 0 to %d",
					i+1, e, examples-1)
			}
			if holders[e] == int32(i+1) {
				return setting.Errorf("partition", ": node %d has example %d twice", i+1, e)
			}
			holders[e] = int32(i + 1)
		}
	}
	return nil
}

// IID assigns examples uniformly at random, in parts whose sizes differ by at most one.
type IID struct{}

// Divide implements Partitioner.
func (IID) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	return splitEvenly(shuffled(len(x.Labels), rng), nodes), nil
}

// errNoLabels is returned if a partition needs class labels but the examples have none.
var errNoLabels = setting.At("kind",
	errors.New("this kind of partition requires a label with at least two classes; use another "+
		"kind, such as iid, natural, column or quantity-dirichlet"))

// indexRange returns the numbers from 0 to n-1.
func indexRange(n int) []int32 {
	order := make([]int32, n)
	for i := range order {
		order[i] = int32(i)
	}
	return order
}

func shuffled(n int, rng *rand.Rand) []int32 {
	order := indexRange(n)
	shuffle(order, rng)
	return order
}

func shuffle(list []int32, rng *rand.Rand) {
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

// byLabel returns the examples of each class in random order.
func byLabel(x Examples, rng *rand.Rand) [][]int32 {
	of := make([][]int32, x.Classes)
	for i, l := range x.Labels {
		of[l] = append(of[l], int32(i))
	}
	for _, list := range of {
		shuffle(list, rng)
	}
	return of
}

// splitEvenly cuts a list into n parts whose lengths differ by at most one.
func splitEvenly(list []int32, n int) [][]int32 {
	parts := make([][]int32, n)
	for i := range parts {
		from, to := i*len(list)/n, (i+1)*len(list)/n
		parts[i] = list[from:to:to]
	}
	return parts
}
