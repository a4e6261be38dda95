package simulate

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"
	"choir.example/simulate/partition"
)

// appendExamples appends a node's examples to x and y, after applying the node's feature distortion
// and any poisoning. `part` names the split, such as "train".
func (t *trial) appendExamples(
	part string, node int, examples []int32, x, y []float32,
) ([]float32, []float32) {
	set := &t.data.Train
	k, from, labels := set.Targets, len(x), len(y)
	x = slices.Grow(x, len(examples)*set.Values())
	for _, e := range examples {
		x = t.appendFeatures(x, e)
		y = append(y, set.Y[int(e)*k:][:k]...)
	}
	if t.distorter != nil {
		t.distort(part, node, x[from:])
	}
	if part == "train" && t.isByzantine(node) {
		t.poison(node, x[from:], y[labels:])
	}
	return x, y
}

// appendFeatures appends the features of a training example to x.
func (t *trial) appendFeatures(x []float32, example int32) []float32 {
	d, n := t.data, t.data.Train.Values()
	if !d.ByBatch() {
		return append(x, d.Train.X[int(example)*n:][:n]...)
	}
	x = append(x, make([]float32, n)...)
	d.Statistics.Features(d.TrainRows[example], x[len(x)-n:])
	return x
}

// needsMatrix reports whether the features of all examples must be computed before training starts.
// Otherwise, they can be computed for one batch at a time.
func (t *trial) needsMatrix() bool {
	return t.result.Fidelity == System || t.exp.Privacy.Protects()
}

// distort applies a node's feature distortion to x in place.
func (t *trial) distort(set string, node int, x []float32) {
	seed := seeds.Derive("choir/distort/v1", t.cfg.Seed, set, uint64(node))
	t.distorter.Distort(node, len(t.parts), x, rand.New(rand.NewPCG(seed, 0)))
}

// distortTest applies each node's feature distortion to an equal part of the test set: with n
// nodes, node i distorts examples i, i+n, i+2n and so on. The data set is shared, so distortTest
// modifies a copy.
func (t *trial) distortTest(p partition.Partitioner) error {
	var any bool
	if t.distorter, any = p.(partition.Distorter); !any {
		return nil
	}
	if t.data.Tables != nil || t.data.Train.Targets != 1 {
		return setting.Errorf("partition",
			": this kind of partition modifies feature values, so it cannot be used with a data set whose "+
				"inputs are ids")
	}
	d := *t.data
	d.Test.X = slices.Clone(d.Test.X)
	n, nodes := d.Test.Values(), len(t.parts)
	var mine []float32
	for node := range min(nodes, d.Test.Len()) {
		mine = mine[:0]
		for i := node; i < d.Test.Len(); i += nodes {
			mine = append(mine, d.Test.X[i*n:][:n]...)
		}
		t.distort("test", node, mine)
		for at, i := 0, node; i < d.Test.Len(); at, i = at+n, i+nodes {
			copy(d.Test.X[i*n:][:n], mine[at:])
		}
	}
	t.data = &d
	return nil
}
