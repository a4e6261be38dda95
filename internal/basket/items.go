package basket

import (
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
)

// Items numbers a log's items. A release's items keep their ids, which start at 1. Items that only
// the node knows follow them.
type Items struct {
	// Private, if not nil, reports whether the name of an item that the release lacks may be shown
	// only to the customers who bought it. Set it before adding rows.
	Private func(name string) bool

	private         map[int32]bool
	first, released int32    // the release's items have ids from first to released-1
	names           []string // by id
	ids             map[string]int32
	local           []int32            // ids of the other items, sorted by name
	catalogue       *schemas.Catalogue // nil until Find needs it
}

func newItems(label *schemas.Column) *Items {
	c := &Items{first: int32(label.Min), released: int32(label.Max) + 1, names: []string{""},
		ids: map[string]int32{}, private: map[int32]bool{}}
	for id := int32(1); id < c.released; id++ {
		name := nameIn(label, id)
		c.names, c.ids[schemas.Composed(name)] = append(c.names, name), id
	}
	return c
}

func nameIn(label *schemas.Column, id int32) string {
	if len(label.Categories) > 0 {
		return label.Categories[id-1]
	}
	return strconv.Itoa(int(id))
}

// add returns an item's id, and assigns one if the item is new.
func (c *Items) add(name string) int32 {
	name = schemas.Composed(name)
	id, known := c.ids[name]
	if known {
		return id
	}
	id = int32(len(c.names))
	at, _ := slices.BinarySearchFunc(c.local, name, func(id int32, name string) int {
		return strings.Compare(c.names[id], name)
	})
	c.names, c.local = append(c.names, name), slices.Insert(c.local, at, id)
	c.ids[name] = id
	if c.catalogue != nil {
		c.catalogue = schemas.ExtendCatalogue(c.catalogue, name, id)
	}
	if c.Private != nil && c.Private(name) {
		c.private[id] = true
	}
	return id
}

// Len returns the largest id plus one.
func (c *Items) Len() int { return len(c.names) }

// Name returns an item's name as it appears in data files.
func (c *Items) Name(id int32) string { return c.names[id] }

// Catalogue returns an index of the names of all items. It returns the same pointer until the log
// gains an item, and must not be used afterwards.
func (c *Items) Catalogue() *schemas.Catalogue {
	if c.catalogue == nil {
		c.catalogue = schemas.NewCatalogue(&schemas.Column{Kind: schemas.ID, Min: 1,
			Max: float64(len(c.names) - 1), Categories: c.names[1:]})
	}
	return c.catalogue
}
