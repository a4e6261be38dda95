// Package catalogue indexes a node's products in memory: their titles, attributes and availability.
// A recommender uses it to filter lists, and to find new products with similar titles.
//
//	x := catalogue.New([]string{"category"})
//	x.Put(catalogue.Item{ID: "v1", Title: "Glass vase", Attributes: attributes})
//	filter, err := x.Filter([]catalogue.Condition{{Attribute: "category", Values: vases}})
//
// The package knows nothing about events or storage. An item takes about 90 bytes.
package catalogue

import (
	"choir.example/internal/basket/dictionary"
	"choir.example/internal/basket/journal"
	"choir.example/internal/data/schemas"
)

// Item is a product. Ids and values are compared in the form of schemas.ItemName.
type Item struct {
	ID, Title   string
	Attributes  map[string][]string // those that the Index lacks are ignored
	Unavailable bool
}

// Slot numbers the ids of an Index from 1. An id keeps its slot, even after Remove. Slot 0 stands
// for any item that the index has never had.
type Slot = int32

type state uint8

const (
	absent state = iota
	available
	unavailable
)

// Index holds a catalogue. It is not safe for concurrent use, not even by readers.
type Index struct {
	ids        *dictionary.Dictionary
	states     []state // by slot
	listed     int     // the number of slots that are not absent
	attributes attributes
	titles     titles
	// stale counts the titles and values that were replaced, and still occupy memory.
	stale   int
	changes journal.Journal
}

// New returns an empty index of items with the given attributes.
func New(attributes []string) *Index {
	return &Index{ids: dictionary.New(), states: []state{absent},
		attributes: newAttributes(attributes), titles: newTitles()}
}

// Put adds or replaces an item, in amortised constant time. It retains no memory of the item.
func (x *Index) Put(item Item) {
	slot := x.ids.Add(schemas.ItemName(item.ID))
	if int(slot) == len(x.states) {
		x.states = append(x.states, absent)
		x.attributes.addSlot()
		x.titles.addSlot()
	}
	if item.Unavailable {
		x.set(slot, item, unavailable)
	} else {
		x.set(slot, item, available)
	}
}

// Remove removes an item, if the index has it.
func (x *Index) Remove(id string) {
	if slot := x.Slot(schemas.ItemName(id)); x.Lists(slot) {
		x.set(slot, Item{}, absent)
	}
}

func (x *Index) set(slot Slot, item Item, next state) {
	retitled := x.titles.set(slot, item.Title)
	moved := x.attributes.set(slot, item.Attributes)
	if x.Lists(slot) {
		x.listed--
		if retitled || moved {
			x.stale++
		}
	}
	if next != absent {
		x.listed++
	}
	if moved || next != x.states[slot] {
		x.changes.Add(slot)
	}
	x.states[slot] = next
	if x.stale > len(x.states)/4+100 {
		x.titles.compact()
		x.attributes.compact()
		x.stale = 0
	}
}

// Len returns the number of items.
func (x *Index) Len() int { return x.listed }

// Bytes returns about how much memory the index, which may be nil, occupies. It takes constant
// time.
func (x *Index) Bytes() int64 {
	if x == nil {
		return 0
	}
	return x.ids.Bytes() + int64(cap(x.states)) + x.attributes.bytes() + x.titles.bytes()
}

// Title returns an item's title, and whether the index has the item.
func (x *Index) Title(id string) (string, bool) {
	slot := x.Slot(schemas.ItemName(id))
	return x.titles.text(slot), x.Lists(slot)
}

// Unavailable reports whether the index, which may be nil, marks an item as unavailable.
func (x *Index) Unavailable(id string) bool {
	return x != nil && !x.Available(x.Slot(schemas.ItemName(id)))
}

// Slots returns the largest slot plus one.
func (x *Index) Slots() int { return len(x.states) }

// Slot returns the slot of an id, which must have the form of schemas.ItemName.
func (x *Index) Slot(id string) Slot { return x.ids.Find(id) }

// ID returns the id of a positive slot.
func (x *Index) ID(slot Slot) string { return x.ids.Text(slot) }

// LongestID returns an upper bound on the length of an id in bytes.
func (x *Index) LongestID() int { return x.ids.Longest() }

// Lists reports whether the index has an item.
func (x *Index) Lists(slot Slot) bool { return x.states[slot] != absent }

// Available reports whether an item may be offered. One that the index lacks may.
func (x *Index) Available(slot Slot) bool { return x.states[slot] != unavailable }

// Changes returns the journal of the slots whose presence, availability or attributes changed.
func (x *Index) Changes() *journal.Journal { return &x.changes }
