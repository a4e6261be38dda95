package tryout

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/model/data"
	"choir.example/simulate/dataset"
)

const (
	defaultNodes = 10  // if no column names them
	mostNodes    = 100 // with more values in that column, several share a node
	leastRows    = 30  // fewer rows leave too few to compare models on
	nodeRows     = 70  // fewest rows for each node, if no column names the nodes
)

// fleet is a data set whose rows all belong to a node.
type fleet struct {
	data  *dataset.Dataset
	nodes []node
}

// node has the places of its rows in the parts of the data set.
type node struct {
	name                    string
	train, validation, test []int
}

// deal reads the rows and deals them to nodes: each shop's to its own, or those of a single file by
// the column that the user names, or else at random. The rows of one owner, such as a customer,
// stay together.
func deal(c Config) (*fleet, error) {
	by := cmp.Or(c.NodesBy, ownerColumn(c.Schema))
	groups, err := c.read(by)
	if err != nil {
		return nil, err
	}
	rows := 0
	for _, g := range groups {
		rows += len(g.rows)
	}
	switch {
	case rows < leastRows:
		return nil, fmt.Errorf("%d rows are too few to compare models; want at least %d", rows, leastRows)
	case len(groups) < 2:
		return nil, fmt.Errorf("column %s has one value, and a federation needs two nodes", by)
	case len(c.Shops) > 1:
	case c.NodesBy == "":
		rng := rand.New(rand.NewPCG(c.Seed, 0))
		rng.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] })
		groups = merge(groups, min(len(groups), defaultNodes, max(2, rows/nodeRows)))
	case len(groups) > mostNodes:
		groups = merge(groups, mostNodes)
	}
	return divide(c.Schema, groups, c.Seed)
}

// merge deals groups to so many nodes.
func merge(groups []group, nodes int) []group {
	merged := make([]group, nodes)
	for i, g := range groups {
		m := &merged[i%nodes]
		m.name, m.rows = fmt.Sprintf("node %d", i%nodes+1), append(m.rows, g.rows...)
	}
	return merged
}

// divide makes a node of each group, and divides its rows into the parts of a data set.
func divide(s *data.Schema, groups []group, seed uint64) (*fleet, error) {
	d := &dataset.Dataset{Schema: s, Tables: s.Tables()}
	f := &fleet{data: d}
	place := func(all *[]data.Row, rows []data.Row) (places []int) {
		for _, row := range rows {
			places, *all = append(places, len(*all)), append(*all, row)
		}
		return places
	}
	for _, g := range groups {
		p := data.Split(s, g.rows, seed)
		f.nodes = append(f.nodes, node{name: g.name, train: place(&d.TrainRows, p.Train),
			validation: place(&d.ValidationRows, p.Validation), test: place(&d.TestRows, p.Held)})
	}
	if len(d.TrainRows) == 0 {
		return nil, errors.New("no node has enough rows to train on")
	}
	owned := data.NewHoldings(s, slices.Concat(d.TrainRows, d.ValidationRows, d.TestRows))
	d.ValidationHas, d.TestHas = owned.Before(d.ValidationRows), owned.Before(d.TestRows)
	return f, nil
}

// ownerColumn returns the column that says whose a row is, if every row has it.
func ownerColumn(s *data.Schema) string {
	for _, c := range s.Columns {
		if c.Owner && c.Required {
			return c.Name
		}
	}
	return ""
}

// together returns the data set with the nodes as its natural column.
func together(d *dataset.Dataset, nodes []node) *dataset.Dataset {
	const column = "node"
	e := *d
	train, validation := make([]int32, len(d.TrainRows)), make([]int32, len(d.ValidationRows))
	for i, n := range nodes {
		for _, row := range n.train {
			train[row] = int32(i)
		}
		for _, row := range n.validation {
			validation[row] = int32(i)
		}
	}
	e.Natural, e.Columns = column, map[string][]int32{column: train}
	e.ValidationOwners, e.TestOwners = validation, nil
	return &e
}

// own returns the node's part of a data set that has features. It keeps the statistics of the
// federation, so that the figures of all nodes add up.
func (n *node) own(d *dataset.Dataset) *dataset.Dataset {
	return &dataset.Dataset{Schema: d.Schema, Statistics: d.Statistics, Tables: d.Tables,
		Train: pickExamples(d.Train, n.train), TrainRows: pick(d.TrainRows, n.train),
		Test: pickExamples(d.Test, n.test), TestRows: pick(d.TestRows, n.test),
		TestHas:        pick(d.TestHas, n.test),
		ValidationRows: pick(d.ValidationRows, n.validation),
		ValidationHas:  pick(d.ValidationHas, n.validation)}
}

// pick returns the elements at some places, or nil if there are no elements.
func pick[T any](all []T, places []int) (some []T) {
	if all == nil {
		return nil
	}
	for _, i := range places {
		some = append(some, all[i])
	}
	return some
}

func pickExamples(set data.Set, places []int) data.Set {
	if set.X == nil { // features are made by batch
		set.Y = pick(set.Y, places)
		return set
	}
	x, width := make([]float32, 0, len(places)*set.Values()), set.Values()
	for _, i := range places {
		x = append(x, set.X[i*width:][:width]...)
	}
	set.X, set.Y = x, pick(set.Y, places)
	return set
}
