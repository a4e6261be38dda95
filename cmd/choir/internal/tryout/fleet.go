package tryout

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/schemas"
	"choir.example/model/data"
	"choir.example/simulate/dataset"
)

const (
	defaultNodes = 10  // if no column names them
	mostNodes    = 100 // with more values in that column, several share a node
	leastRows    = 30  // fewer rows leave too few to compare models on
	nodeRows     = 80  // fewest rows for each node, if no column names the nodes
)

// fleet is a data set whose rows all belong to a node.
type fleet struct {
	data   *dataset.Dataset
	nodes  []node // those that have training rows
	judged []node // those that have test rows, too
	test   Test
	series *Series // nil if the rows are no series
	groups []shopsfile.Group
}

// node has the places of its rows in the parts of the data set.
type node struct {
	name                    string
	train, validation, test []int
	older, tested           []*record // the training and validation rows; the test rows
}

// holding has all rows of a node.
type holding struct {
	name    string
	records []*record
}

// deal reads the rows, deals them to nodes, and splits those of each node.
func deal(c Config) (*fleet, error) {
	records, err := c.read()
	if err != nil {
		return nil, err
	}
	if n := len(records); n < leastRows {
		return nil, fmt.Errorf("%d rows are too few to compare models; want at least %d", n, leastRows)
	}
	f := &fleet{series: c.findSeries(records)}
	rng := rand.New(rand.NewPCG(c.Seed, 0))
	holdings, err := c.holdings(records, rng)
	if err != nil {
		return nil, err
	}
	if len(c.Shops) == 1 && c.NodesBy != "" {
		f.groups = groupsOf(holdings)
	}
	f.split(c.Schema, holdings, rng)
	if len(f.judged) == 0 {
		return nil, errors.New("no node has enough rows to train and to test on")
	}
	if f.test.Newest && f.series != nil {
		f.series.chooseWindow(c.Schema, f.older())
	} else {
		f.series = nil
	}
	return f, nil
}

// holdings gives each shop a node. It deals the rows of a single shop by the column that the user
// names, or else at random.
func (c Config) holdings(records []*record, rng *rand.Rand) (all []holding, err error) {
	if len(c.Shops) == 1 && c.NodesBy == "" {
		groups := inseparable(c.Schema, records)
		rng.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] })
		return merge(groups, min(len(groups), defaultNodes, max(2, len(records)/nodeRows))), nil
	}
	groups := groupBy(records, func(r *record) string { return r.holder })
	switch {
	case len(groups) < 2 && len(c.Shops) > 1:
		return nil, fmt.Errorf("only %s has rows, and a federation needs two nodes", records[0].holder)
	case len(groups) < 2:
		return nil, fmt.Errorf("column %s has one value, and a federation needs two nodes", c.NodesBy)
	case len(groups) > mostNodes && len(c.Shops) == 1:
		return merge(groups, mostNodes), nil
	}
	for _, g := range groups {
		all = append(all, holding{g[0].holder, g})
	}
	return all, nil
}

// groupsOf returns the values of Config.NodesBy that each node holds.
func groupsOf(holdings []holding) (groups []shopsfile.Group) {
	for _, h := range holdings {
		group := shopsfile.Group{Name: h.name}
		for _, same := range groupBy(h.records, func(r *record) string { return r.holder }) {
			group.Values = append(group.Values, same[0].holder)
		}
		groups = append(groups, group)
	}
	return groups
}

// inseparable returns at least two groups of rows that belong on one node: those of an owner, such
// as a customer, or of a series, or else single rows.
func inseparable(s *schemas.Schema, records []*record) [][]*record {
	owner := columnPlace(s, func(c schemas.Column) bool { return c.Owner && c.Required })
	groups := groupBy(records, func(r *record) float64 {
		if owner >= 0 {
			return r.row[owner]
		}
		return float64(r.series)
	})
	if len(groups) > 1 {
		return groups
	}
	return slices.Collect(slices.Chunk(records, 1))
}

// merge deals groups to so many nodes.
func merge(groups [][]*record, nodes int) []holding {
	merged := make([]holding, nodes)
	for i := range merged {
		merged[i].name = fmt.Sprintf("node %d", i+1)
	}
	for i, g := range groups {
		merged[i%nodes].records = append(merged[i%nodes].records, g...)
	}
	return merged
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
