package families

import (
	"errors"
	"reflect"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// hasItemTable is implemented by recommender families that keep statistics for each item, such as
// its popularity. In the parameter vector, these statistics follow the parameters that are trained
// with gradients.
type hasItemTable interface {
	itemTable(params []float32) itemTable
}

// itemTable holds a recommender's statistics for each item: its popularity, and the ids and
// relative frequencies of the items that occur most often near it. The slices point into the
// model's parameters.
type itemTable struct {
	maxNeighbours      int // number of co-occurring items that are stored for each item
	shares, neighbours []float32
	popularity         []float32
}

// itemTable returns the per-item parameters within params. The boolean is false if the family has
// none.
func (c *Compiled) itemTable(params []float32) (itemTable, bool) {
	f, ok := c.Family.(hasItemTable)
	if !ok {
		return itemTable{}, false
	}
	return f.itemTable(params), true
}

// Inherit initialises a recommender's parameters from an older model. That model must have the same
// layers, but may have fewer items or a different item order. The last argument maps each old item
// id to its new id. All embedding tables must be indexed by item.
//
// A new item's weights start as the mean of the old items' weights. The new item then barely
// changes the old items' probabilities, whereas random weights could change them greatly (Hewitt,
// "Initializing new word embeddings for pretrained language models", 2021).
func (c *Compiled) Inherit(old *Compiled, oldParams []float32, ids []int) ([]float32, error) {
	if !reflect.DeepEqual(c.withoutItems(), old.withoutItems()) {
		return nil, errors.New("the old and new models must have the same layers, apart from the " +
			"number of items")
	}
	params := make([]float32, c.Size)
	if c.Trained != nil {
		if err := c.Trained.inheritTrained(params, old.Trained, oldParams, ids); err != nil {
			return nil, err
		}
	}
	if was, ok := old.itemTable(oldParams); ok {
		// The new model has the same layers as the old one, so it also has per-item statistics.
		now, _ := c.itemTable(params)
		now.inherit(was, ids)
	}
	return params, nil
}

// withoutItems returns the architecture with all sizes that depend on the number of items set to
// zero. It also clears Repeats and Frozen, which do not affect the parameter layout.
func (c *Compiled) withoutItems() nn.Spec {
	s := c.Spec.Unfrozen()
	scores := 0 // index of the first layer with one output per item
	if c.Trained != nil {
		scores = len(c.Trained.Spec.Layers) - 1
	}
	for i := range s.Layers {
		l := &s.Layers[i]
		l.Rows, l.Repeats = make([]int, len(l.Rows)), false
		if i >= scores {
			l.Units, l.Dim = 0, 0
		}
	}
	return s
}

func (c *Compiled) inheritTrained(
	params []float32, old *Compiled, from []float32, ids []int,
) error {
	if c.Net == nil || c.Spec.Layers[len(c.Spec.Layers)-1].Kind != "dense" {
		return errors.New("the network must end in a dense layer that scores the items")
	}
	// The last two tensors are the weights and bias of the layer that scores the items.
	scores := len(c.Tensors) - 2
	for i, t := range c.Tensors {
		was := old.Tensors[i]
		into, values := params[t.Offset:][:t.Len()], from[was.Offset:][:was.Len()]
		switch {
		case t.Table:
			for k, dim := 0, t.Outputs(); k < dim; k++ {
				remapItems(into[k:], values[k:], dim, ids)
			}
		case i >= scores:
			for k := range flat.NumElements(t.Shape[:len(t.Shape)-1]) {
				remapItems(into[k*t.Outputs():][:t.Outputs()], values[k*was.Outputs():], 1, ids)
			}
		default:
			copy(into, values)
		}
	}
	return nil
}

// remapItems copies each item's value from its old id in `old` to its new id in `into`. New items
// get the mean of the old items' values. In both slices, the value for an id is at index id*stride.
func remapItems(into, old []float32, stride int, ids []int) {
	sum := 0.0
	for id := 1; id < len(ids); id++ { // id 0 is padding
		sum += float64(old[id*stride])
	}
	for at := 0; at < len(into); at += stride {
		into[at] = float32(sum / float64(len(ids)-1))
	}
	for id, now := range ids {
		into[now*stride] = old[id*stride]
	}
}

func (c *counts) itemTable(params []float32) itemTable {
	t := itemTable{maxNeighbours: c.maxNeighbours}
	t.shares, t.neighbours, t.popularity = c.split(params[c.offset:])
	return t
}

// inherit copies each item's statistics from the old table into t, under the item's new id. A new
// item starts with zero popularity and no co-occurring items. It gets its statistics in the next
// round that collects counts.
func (t itemTable) inherit(old itemTable, ids []int) {
	for id, now := range ids {
		t.popularity[now] = old.popularity[id]
		for k := range min(t.maxNeighbours, old.maxNeighbours) {
			if next := nn.ID(old.neighbours[id*old.maxNeighbours+k], len(ids)); next >= 0 {
				t.neighbours[now*t.maxNeighbours+k] = float32(ids[next])
				t.shares[now*t.maxNeighbours+k] = old.shares[id*old.maxNeighbours+k]
			}
		}
	}
}
