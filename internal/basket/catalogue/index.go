// Package catalogue indexes a node's products in memory.
package catalogue

import (
	"fmt"
	"slices"
	"strings"
)

// Item is a product. Its ID must have the form of schemas.ItemName.
type Item struct {
	ID, Title   string
	Attributes  map[string][]string
	Unavailable bool
}

// Index holds a catalogue. It is not safe for concurrent use, not even by readers.
type Index struct {
	attributes []string
	items      map[string]Item
}

// New returns an empty index of items with the given attributes.
func New(attributes []string) *Index { return &Index{attributes, map[string]Item{}} }

// Put adds or replaces an item.
func (x *Index) Put(item Item) { x.items[item.ID] = item }

// Remove removes an item, if the index has it.
func (x *Index) Remove(id string) { delete(x.items, id) }

// Len returns the number of items.
func (x *Index) Len() int { return len(x.items) }

// Bytes returns the memory that the index occupies.
func (x *Index) Bytes() int64 { return int64(len(x.items)) * 100 }

// Title returns an item's title, and whether the index has the item.
func (x *Index) Title(id string) (string, bool) {
	item, ok := x.items[id]
	return item.Title, ok
}

// Unavailable reports whether the index, which may be nil, marks an item as unavailable.
func (x *Index) Unavailable(id string) bool { return x != nil && x.items[id].Unavailable }

// Condition requires one of some values of an attribute, or none of them if Not is true.
type Condition struct {
	Attribute string
	Values    []string
	Not       bool
}

// Filter selects items of one Index.
type Filter struct{ conditions []Condition }

// Filter returns the filter for the items that meet all conditions.
func (x *Index) Filter(conditions []Condition) (*Filter, error) {
	for _, c := range conditions {
		if !slices.Contains(x.attributes, c.Attribute) {
			return nil, fmt.Errorf("the catalogue has no attribute %.40q; it has %s", c.Attribute,
				strings.Join(x.attributes, ", "))
		}
	}
	return &Filter{conditions}, nil
}
