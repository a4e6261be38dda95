// Package partition decides which node holds which examples, for experiments on a data set that is
// in one place. Nodes may have similar examples, or differ in their labels, their amounts of data,
// or what their examples look like.
//
//	p, err := partition.Settings{Kind: "dirichlet", Nodes: 100, Alpha: .5}.Partitioner()
//	parts, err := partition.Divide(p, examples, 100, seed)
//	page += partition.NewPicture(parts, examples).SVG()
//
// Parts are indices of examples; nothing is copied. Every kind gives each example to exactly one
// node, and the same arguments give the same parts. To add a partition, write a type with the
// method Divide. This package knows nothing of models and reads no files.
package partition

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"choir.example/internal/config/setting"
)

// Examples is what a partition knows of the examples.
type Examples struct {
	Labels []int32 // class of each example; all 0 if examples have no single label
	// labels are from 0 to Classes-1; 1 means that there are no labels
	Classes int
	// for each column, the group of each example, counted from 0
	Columns map[string][]int32
	// column that names the examples' original owners; empty if there is none
	Natural string
}

// Partitioner deals examples to nodes.
type Partitioner interface {
	// Divide returns the indices of each node's examples. Every node has at least one, and none twice.
	// Two nodes may have the same example, though in this package they never do. rng is the only
	// source of chance. nodes is at least 1 and at most the number of examples.
	Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error)
}

// Sized is a Partitioner that knows the usual number of nodes.
type Sized interface {
	Partitioner
	Nodes(x Examples) int
}

// Distorter is a Partitioner whose nodes see their examples changed.
type Distorter interface {
	Partitioner
	// Distort changes the values of a node's examples in place. node is from 0 to nodes-1. Distort
	// gets a copy of all examples of the node, in the order of its part, before each training, and
	// must always do the same to them: rng starts with the same numbers each time, different ones for
	// each node.
	Distort(node, nodes int, values []float32, rng *rand.Rand)
}

// defaultNodes is the number of nodes if neither the settings nor the data determine it.
const defaultNodes = 10

// Divide deals the examples to nodes; 0 stands for their usual number. It refuses parts that are
// invalid: a node without examples, an example that does not exist, or one that a node has twice.
func Divide(p Partitioner, x Examples, nodes int, seed uint64) ([][]int32, error) {
	n := len(x.Labels)
	if nodes == 0 {
		nodes = defaultNodes
		if s, ok := p.(Sized); ok {
			nodes = s.Nodes(x)
		}
	}
	if nodes < 1 || nodes > n {
		return nil, setting.At("partition.nodes",
			fmt.Errorf("partition: %d nodes for %d examples, want 1 to %d", nodes, n, n))
	}
	for i, l := range x.Labels {
		if l < 0 || int(l) >= x.Classes {
			return nil, setting.Errorf("partition", ": example %d has label %d, want 0 to %d", i, l,
				x.Classes-1)
		}
	}
	parts, err := p.Divide(x, nodes, rand.New(rand.NewPCG(seed, 0x706172746974696f)))
	if err != nil {
		return nil, setting.In("partition", err)
	}
	return parts, check(parts, n, nodes)
}

// check returns an error for parts that Divide must not return.
func check(parts [][]int32, examples, nodes int) error {
	if len(parts) != nodes {
		return setting.Errorf("partition", ": %d parts for %d nodes", len(parts), nodes)
	}
	// last node with each example, counted from 1; 0: none yet
	holders := make([]int32, examples)
	for i, part := range parts {
		if len(part) == 0 {
			return setting.Errorf("partition", ": node %d of %d has no example", i+1, nodes)
		}
		for _, e := range part {
			if e < 0 || int(e) >= examples {
				return setting.Errorf("partition", ": node %d has example %d, want 0 to %d", i+1, e, examples-1)
			}
			if holders[e] == int32(i+1) {
				return setting.Errorf("partition", ": node %d has example %d twice", i+1, e)
			}
			holders[e] = int32(i + 1)
		}
	}
	return nil
}

// IID deals all examples at random, in amounts that differ by at most one.
type IID struct{}

// Divide implements Partitioner.
func (IID) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	return splitEvenly(shuffled(len(x.Labels), rng), nodes), nil
}

// errNoLabels means that a partition needs labels that the examples do not have.
var errNoLabels = setting.At("kind",
	errors.New("the examples have no label with several classes; want kind iid, natural, column or quantity-dirichlet, for example"))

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

// shuffle shuffles in place.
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
