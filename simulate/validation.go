package simulate

import (
	"cmp"
	"math/rand/v2"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval"
	"choir.example/simulate/partition"
)

// validationSet holds one node's validation examples, with the node's feature distortion applied.
type validationSet struct {
	x, y []float32
	rows []schemas.Row // used instead of x if features are computed one batch at a time
	// For a recommender, this field lists the items that each example's customer already has. These
	// items are excluded from the recommendations; see task.LeaveOut.
	has [][]int32
}

// partitionValidation returns each node's validation examples: its part of the data set's
// validation rows or, if there are none, a tenth of its training examples.
func (t *trial) partitionValidation() ([]validationSet, error) {
	sets, d := make([]validationSet, len(t.parts)), t.data
	if d.ValidationRows == nil {
		return sets, t.holdOutValidation(sets)
	}
	y := make([]float32, len(d.ValidationRows))
	d.Statistics.RowLabels(d.ValidationRows, y)
	for i, node := range t.nodesOf(y, d.ValidationOwners) {
		s := &sets[node]
		if t.hasTextLabel() && len(s.rows) == eval.MaxScoredRows {
			continue // a real node's trainer scores no more
		}
		s.rows = append(s.rows, d.ValidationRows[i])
		if d.ValidationHas != nil {
			s.has = append(s.has, d.ValidationHas[i])
		}
	}
	for node := 0; node < len(sets) && !d.ByBatch(); node++ {
		s := &sets[node]
		s.x, s.y = d.Statistics.Matrix(s.rows)
		s.rows = nil
		if t.distorter != nil {
			t.distort("validation", node, s.x)
		}
	}
	return sets, nil
}

// partitionedByOwner reports whether the examples are partitioned by the column that identifies
// their owners.
func (t *trial) partitionedByOwner() bool {
	by, ok := t.partitioner.(partition.Column)
	return ok && cmp.Or(by.Name, t.data.Natural) == t.data.Natural
}

// nodesOf assigns validation rows to nodes, so that each node gets rows that resemble its
// training examples. Each row goes to the node that holds a randomly picked training example. If
// the data is partitioned by owner, that example has the same owner as the row. Otherwise it has
// the same label.
func (t *trial) nodesOf(labels []float32, owners []int32) []int {
	d := t.data
	examples := d.Examples()
	train, groups := examples.Labels, make([]int32, len(labels))
	if t.partitionedByOwner() && owners != nil {
		train, groups = d.Columns[d.Natural], owners
	} else if examples.Classes > 1 {
		for i, y := range labels {
			groups[i] = int32(y)
		}
	}
	return t.nodesByGroup(train, groups)
}

// nodesByGroup assigns validation or test rows to nodes. Rows with the same owner or label form a
// group. For each row, it picks a random training example from the same group, and assigns the row
// to the node that holds that example. `train` holds the group of each training example, and
// `groups` holds the group of each row to assign.
func (t *trial) nodesByGroup(train, groups []int32) []int {
	holders, all := map[int32][]int{}, []int(nil)
	for node, part := range t.parts {
		for _, e := range part {
			holders[train[e]], all = append(holders[train[e]], node), append(all, node)
		}
	}
	rng := rand.New(rand.NewPCG(seeds.Derive("choir/validation/v1", t.cfg.Seed, "", 0), 0))
	nodes := make([]int, len(groups))
	for i, g := range groups {
		from := holders[g]
		if from == nil {
			from = all
		}
		nodes[i] = from[rng.IntN(len(from))]
	}
	return nodes
}

// holdOutValidation moves a tenth of each node's examples into its validation set.
func (t *trial) holdOutValidation(sets []validationSet) error {
	if t.exp.usesTrainerData() || t.task() == nil {
		return setting.Errorf(t.exp.roundComparisonKey(),
			" works only if choir itself can evaluate the model, on examples with one label each; remove "+
				"this setting")
	}
	for node, part := range t.parts {
		var held []int32
		held, t.parts[node] = splitRandom(part, min((len(part)+5)/10, len(part)-1),
			seeds.Derive("choir/validation/v1", t.cfg.Seed, t.names[node], 0))
		sets[node].x, sets[node].y = t.appendExamples("validation", node, held, nil, nil)
	}
	return nil
}
