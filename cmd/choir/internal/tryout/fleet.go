package tryout

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/model/data"
	"choir.example/simulate/dataset"
)

const (
	defaultNodes = 10  // if no column names them
	mostNodes    = 100 // with more values in that column, several share a node
	leastRows    = 30  // fewer rows leave too few to compare models on
	nodeRows     = 50  // fewest training rows for each node, if no column names the nodes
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

// deal reads the rows and deals them to nodes: by the column that the user names, or else at
// random. The rows of one owner, such as a customer, stay together.
func deal(c Config) (*fleet, error) {
	named := c.NodesBy != ""
	d, err := c.read()
	if err != nil {
		return nil, err
	}
	if n := len(d.TrainRows) + len(d.ValidationRows) + len(d.TestRows); n < leastRows {
		return nil, fmt.Errorf("%d rows are too few to compare models; want at least %d", n, leastRows)
	}
	owners := [3][]int32{d.Columns[d.Natural], d.ValidationOwners, d.TestOwners}
	if d.Natural == "" { // the parts are shuffled
		owners = [3][]int32{counting(len(d.TrainRows)), counting(len(d.ValidationRows)),
			counting(len(d.TestRows))}
	}
	groups, most := int(slices.Max(slices.Concat(owners[:]...)))+1, mostNodes
	if !named {
		most = min(defaultNodes, max(2, len(d.TrainRows)/nodeRows))
	}
	if groups < 2 {
		return nil, fmt.Errorf("column %s has one value, and a federation needs two nodes", d.Natural)
	}
	f := &fleet{data: d, nodes: make([]node, min(groups, most))}
	for i := range f.nodes {
		f.nodes[i].name = fmt.Sprintf("node %d", i+1)
		if named && groups <= most {
			f.nodes[i].name = cmp.Or(d.GroupName(d.Natural, int32(i)), f.nodes[i].name)
		}
	}
	for part, of := range owners {
		for row, group := range of {
			n := &f.nodes[int(group)%len(f.nodes)]
			rows := [3]*[]int{&n.train, &n.validation, &n.test}[part]
			*rows = append(*rows, row)
		}
	}
	return f, nil
}

// read reads the rows, with the nodes or the owners as their natural column.
func (c Config) read() (*dataset.Dataset, error) {
	l := dataset.Loader{Schema: func(string) (*data.Schema, error) { return c.Schema, nil }}
	if c.Skipped != nil {
		l.Doubtful = func(_ string, s data.Skipped) { c.Skipped(s) }
	}
	return l.LoadRows(dataset.DataSettings{Path: c.File, Schema: c.Schema.Name, Read: c.Read,
		By: cmp.Or(c.NodesBy, ownerColumn(c.Schema))}, c.Seed)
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

func counting(n int) []int32 {
	all := make([]int32, n)
	for i := range all {
		all[i] = int32(i)
	}
	return all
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
