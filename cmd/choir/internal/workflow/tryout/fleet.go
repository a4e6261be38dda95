package tryout

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/simulate/dataset"
)

const (
	defaultNodes = 10 // number of nodes if no column assigns rows to nodes
	// maximum number of nodes; beyond it, several values of Config.NodesBy share a node
	maxNodes = 100
	minRows  = 30 // minimum number of rows needed to compare models
	// minRowsPerNode applies when rows are assigned to nodes at random. The number of nodes is
	// reduced until they have at least this many rows on average, but never below two nodes.
	minRowsPerNode = 80
)

// fleet is a data set in which every row is assigned to a node.
type fleet struct {
	data      *dataset.Dataset
	nodes     []node // nodes with training rows
	evaluated []node // nodes with both training and test rows
	testSplit Split
	series    *Series // nil if the rows are not time series
	totals    *Totals // nil unless the rows are totals of lines
	groups    []Group
	immature  int // number of labelled rows that are left out because of the label delay

	// If one shop's rows were divided at random, `whole` has the same rows on a single node.
	whole   *fleet
	oneShop bool // all of one shop's rows are on a single node
}

// deployed returns the fleet that choir up would start.
func (f *fleet) deployed() *fleet { return cmp.Or(f.whole, f) }

// node holds the indices of one node's rows in the training, validation and test splits.
type node struct {
	name                    string
	train, validation, test []int
	// trainVal holds the node's training and validation rows, and testRecords holds its test rows.
	trainVal, testRecords []*record
	naive                 []history.Naive // for the test rows of time series
	unlisted              int64           // further test rows, with unlisted labels
	// known, if not nil, replaces the training and validation rows as the source of the baselines.
	known *scorecard.Known
}

// shard holds all rows of one node.
type shard struct {
	name    string
	records []*record
}

// loadFleet reads the rows, assigns them to nodes, and splits each node's rows into training,
// validation and test rows.
func loadFleet(c Config) (*fleet, error) {
	if c.Schema.Problem() == schemas.Totals {
		return loadTotals(c)
	}
	all, err := c.readRecords()
	if err != nil {
		return nil, err
	}
	records, immature, err := c.matureRecords(all)
	if err != nil {
		return nil, err
	}
	if n := len(records); n < minRows {
		return nil, fmt.Errorf("%d rows are too few to compare models; at least %d are required",
			n, minRows)
	}
	if err := c.checkLabelVaries(records, all); err != nil {
		return nil, err
	}
	if err := c.dropTimesOfDay(records); err != nil {
		return nil, err
	}
	markGroups(c.Schema, records)
	f := &fleet{series: c.findSeries(records), immature: immature}
	if c.Schema.History != nil && f.series == nil {
		markEntities(c.Schema, records)
	}
	rng := rand.New(rand.NewPCG(c.Seed, 0))
	shards, err := c.shards(records, rng)
	if err != nil {
		return nil, err
	}
	if len(c.Files) == 1 && c.NodesBy != "" {
		f.groups = groupsOf(shards)
	}
	if c.Schema.History != nil {
		fillHistory(c.Schema, all, shards)
	}
	if c.isOneShop() {
		f.whole = &fleet{series: f.series, immature: immature, oneShop: true}
		f.whole.splitRows(c.Schema, []shard{{records: records}}, rand.New(rand.NewPCG(c.Seed, 0)))
		f.whole.forecast(c.Schema, records)
	}
	f.splitRows(c.Schema, shards, rng)
	f.forecast(c.Schema, records)
	return f, nil
}

// shards assigns rows to nodes. With several files, each file becomes a node. The rows of a single
// file are assigned by the NodesBy column, or at random if there is none.
func (c Config) shards(records []*record, rng *rand.Rand) (all []shard, err error) {
	if c.isOneShop() {
		groups := atomicGroups(c.Schema, records)
		if len(groups) < 2 {
			return nil, fmt.Errorf("all rows belong to one group, so they cannot be split; choose "+
				"a column other than %s with --group", c.Schema.Columns[schemas.GroupIndex(c.Schema)].Name)
		}
		return randomShards(groups, len(records), rng), nil
	}
	groups := groupBy(records, func(r *record) string { return r.nodeKey })
	switch {
	case len(groups) < 2 && len(c.Files) > 1:
		return nil, fmt.Errorf("only %s has rows, but a federation needs at least two nodes",
			records[0].nodeKey)
	case len(groups) < 2:
		return nil, fmt.Errorf("column %s has only one distinct value, but a federation needs at least "+
			"two nodes", c.NodesBy)
	case len(groups) > maxNodes && len(c.Files) == 1:
		return mergeGroups(groups, maxNodes), nil
	}
	for _, g := range groups {
		all = append(all, shard{g[0].nodeKey, g})
	}
	return all, nil
}

// randomShards assigns groups to nodes at random. `records` is their total number of records.
func randomShards(groups [][]*record, records int, rng *rand.Rand) []shard {
	rng.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] })
	return mergeGroups(groups, min(len(groups), defaultNodes, max(2, records/minRowsPerNode)))
}

// groupsOf returns the values of Config.NodesBy that each node holds.
func groupsOf(shards []shard) (groups []Group) {
	for _, h := range shards {
		group := Group{Name: h.name}
		for _, same := range groupBy(h.records, func(r *record) string { return r.nodeKey }) {
			group.Values = append(group.Values, same[0].nodeKey)
		}
		groups = append(groups, group)
	}
	return groups
}

// atomicGroups returns groups of rows that must stay on the same node: the rows of one row owner,
// such as a customer, or of one time series. If that gives fewer than two groups, only the schema's
// groups stay together. A group of the schema always follows its first row.
func atomicGroups(s *schemas.Schema, records []*record) [][]*record {
	owner := columnOffset(s, func(c schemas.Column) bool { return c.Owner && c.Required })
	first := map[int32]*record{}
	for _, r := range slices.Backward(records) {
		first[r.group] = r
	}
	groups := groupBy(records, func(r *record) float64 {
		r = first[r.group]
		if owner >= 0 {
			return r.row[owner]
		}
		return float64(r.series)
	})
	if len(groups) > 1 {
		return groups
	}
	return groupsIn(records)
}

// mergeGroups distributes groups round-robin over the given number of nodes.
func mergeGroups(groups [][]*record, nodes int) []shard {
	merged := make([]shard, nodes)
	for i := range merged {
		merged[i].name = fmt.Sprintf("node %d", i+1)
	}
	for i, g := range groups {
		merged[i%nodes].records = append(merged[i%nodes].records, g...)
	}
	return merged
}

// withNodeColumn returns a copy of the data set with an extra column that records each row's node.
// The simulator uses that column to partition the rows.
func withNodeColumn(d *dataset.Dataset, nodes []node) *dataset.Dataset {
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

// subset returns a data set with only this node's training and validation rows of d. The features
// of d must already be computed. The result keeps the column statistics of the whole federation, so
// that the metrics of all nodes can be combined.
func (n *node) subset(d *dataset.Dataset) *dataset.Dataset {
	return &dataset.Dataset{Schema: d.Schema, Statistics: d.Statistics, Tables: d.Tables,
		Train: pickExamples(d.Train, n.train), TrainRows: pick(d.TrainRows, n.train),
		ValidationRows: pick(d.ValidationRows, n.validation),
		ValidationHas:  pick(d.ValidationHas, n.validation)}
}

// pick returns the elements of a slice at the given indices. It returns nil for a nil slice.
func pick[T any](all []T, places []int) (some []T) {
	if all == nil {
		return nil
	}
	for _, i := range places {
		some = append(some, all[i])
	}
	return some
}

func pickExamples(set datasets.Set, places []int) datasets.Set {
	if set.X == nil { // If the features were not precomputed, there are only labels to select.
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
