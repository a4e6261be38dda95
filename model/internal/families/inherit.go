package families

import (
	"errors"
	"reflect"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// hasItemTable is a family with parameters of its own for each item, behind those that it trains.
type hasItemTable interface {
	itemTable(params []float32) itemTable
}

// itemTable is a view of these parameters.
type itemTable struct {
	maxNeighbours      int // neighbours of each item
	shares, neighbours []float32
	popularity         []float32
}

// itemTable returns the family's table, or false if it has none.
func (c *Compiled) itemTable(params []float32) (itemTable, bool) {
	f, ok := c.Family.(hasItemTable)
	if !ok {
		return itemTable{}, false
	}
	return f.itemTable(params), true
}

// Inherit returns a recommender's parameters from those of an older one with the same layers and
// fewer items, or items in another order. ids has the new id for each old one. All tables must be
// tables of items.
//
// A new item begins as the mean of the old ones. So it takes little probability from them, which
// random weights would not ensure: Hewitt, "Initializing new word embeddings for pretrained
// language models", 2021.
func (c *Compiled) Inherit(old *Compiled, oldParams []float32, ids []int) ([]float32, error) {
	if !reflect.DeepEqual(c.withoutItems(), old.withoutItems()) {
		return nil, errors.New("the layers differ in more than the number of items")
	}
	params := make([]float32, c.Size)
	if c.Trained != nil {
		if err := c.Trained.inheritTrained(params, old.Trained, oldParams, ids); err != nil {
			return nil, err
		}
	}
	if was, ok := old.itemTable(oldParams); ok {
		now, _ := c.itemTable(params) // the layers are the same
		now.inherit(was, ids)
	}
	return params, nil
}

// withoutItems returns the architecture without what depends on the number of items, and without
// repeats and freezing, which need no parameters.
func (c *Compiled) withoutItems() nn.Spec {
	s := c.Spec.Unfrozen()
	scores := 0 // the first layer with an output for each item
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
		return errors.New("the scores of the items do not come from a dense layer")
	}
	scores := len(c.Tensors) - 2 // its weight and bias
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

// remapItems moves one value for each old id to the place of its new id, and gives all other places
// the mean over the old items. Values are stride apart.
func remapItems(into, old []float32, stride int, ids []int) {
	sum := 0.0
	for id := 1; id < len(ids); id++ { // 0 is no item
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

// inherit gives new items no neighbours and no popularity, until a round counts them.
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
