package basket

import (
	"strconv"

	"choir.example/internal/basket/dictionary"
	"choir.example/internal/data/schemas"
)

// Items numbers a log's items. A release's items keep their ids, which start at 1. Items that only
// the node knows follow them.
type Items struct {
	// Private, if not nil, reports whether the name of an item that the release lacks may be shown
	// only to the customers who bought it. Set it before adding rows.
	Private func(name string) bool

	private         map[int32]bool
	first, released int32                  // the release's items have ids from first to released-1
	label           *schemas.Column        // the release's
	names           *dictionary.Dictionary // in the form of schemas.Composed
}

func newItems(label *schemas.Column) *Items {
	c := &Items{first: int32(label.Min), released: int32(label.Max) + 1, label: label,
		names: dictionary.New(), private: map[int32]bool{}}
	for id := int32(1); id < c.released; id++ {
		c.names.Append(schemas.Composed(nameIn(label, id)))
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
	id := c.names.Find(name)
	if id != 0 {
		return id
	}
	id = c.names.Append(name)
	if c.Private != nil && c.Private(name) {
		c.private[id] = true
	}
	return id
}

// Len returns the largest id plus one.
func (c *Items) Len() int { return c.names.Len() }

// Released reports whether an item is one of the release's.
func (c *Items) Released(id int32) bool { return id < c.released }

// Name returns an item's name as it appears in data files.
func (c *Items) Name(id int32) string {
	switch {
	case id == 0:
		return ""
	case id < c.released:
		return nameIn(c.label, id)
	}
	return c.names.Text(id)
}
