package basket

import (
	"choir.example/internal/basket/catalogue"
	"choir.example/internal/basket/journal"
)

// catalogueIDs is added to a slot to form the id of an item that only the catalogue has. Giving
// those ids of the log would make every table by item as long as the catalogue.
const catalogueIDs = 1 << 30

// assortment joins the items of a log with those of a catalogue.
type assortment struct {
	items *Items
	index *catalogue.Index // empty if the node has no catalogue
	slots []catalogue.Slot // by the log's id
	ids   []int32          // the log's, by slot; 0 if it lacks the item
	read  journal.Position
}

func newAssortment(items *Items, index *catalogue.Index) *assortment {
	if index == nil {
		index = catalogue.New(nil)
	}
	return &assortment{items: items, index: index}
}

// update joins the items that the log or the catalogue has gained. It passes the log's items whose
// entry in the catalogue has changed to `changed`, or returns false if any may have.
func (a *assortment) update(changed func(item int32)) (complete bool) {
	slots, complete := a.index.Changes().Read(&a.read)
	if !complete {
		a.slots = append(a.slots[:0], 0)
	}
	a.ids = lengthen(a.ids, a.index.Slots())
	for item := int32(len(a.slots)); int(item) < a.items.Len(); item++ {
		a.slots = append(a.slots, 0)
		a.join(item, a.index.Slot(a.items.names.Text(item)))
	}
	for _, slot := range slots {
		a.join(a.items.names.Find(a.index.ID(slot)), slot)
	}
	for _, slot := range slots {
		if a.ids[slot] != 0 {
			changed(a.ids[slot])
		}
	}
	return complete
}

func (a *assortment) join(item int32, slot catalogue.Slot) {
	if item != 0 && slot != 0 {
		a.slots[item] = slot
		a.ids[slot] = item
	}
}

func (a *assortment) slot(item int32) catalogue.Slot {
	if item >= catalogueIDs {
		return item - catalogueIDs
	}
	return a.slots[item]
}

func (a *assortment) item(slot catalogue.Slot) int32 {
	if a.ids[slot] != 0 {
		return a.ids[slot]
	}
	return catalogueIDs + slot
}

// lists reports whether the catalogue has an item.
func (a *assortment) lists(item int32) bool { return a.index.Lists(a.slot(item)) }

// current returns a list with the log's ids for the items that it has gained since they were looked
// up. It does not modify the list.
func (a *assortment) current(items []int32) []int32 {
	for i, item := range items {
		if item < catalogueIDs || a.item(a.slot(item)) == item {
			continue
		}
		renewed := append(make([]int32, 0, len(items)), items[:i]...)
		for _, item := range items[i:] {
			if item >= catalogueIDs {
				item = a.item(a.slot(item))
			}
			renewed = append(renewed, item)
		}
		return renewed
	}
	return items
}

// find returns the id of a name, or 0. Unless `local` is true, the result is 0 for an item that
// neither the release nor the catalogue lists. It needs no call of update.
func (a *assortment) find(name string, local bool) int32 {
	item := a.items.names.Find(name)
	if item != 0 && (local || item < a.items.released) {
		return item
	}
	if slot := a.index.Slot(name); a.index.Lists(slot) {
		return catalogueIDs + slot
	}
	return 0
}

func (a *assortment) name(item int32) string {
	if item >= catalogueIDs {
		return a.index.ID(item - catalogueIDs)
	}
	return a.items.Name(item)
}

// precedes orders items with the same score: the release's by id, and then the others by name. Ties
// therefore do not depend on the order in which rows were added.
func (a *assortment) precedes(x, y int32) bool {
	if min(x, y) < a.items.released {
		return x < y
	}
	return a.name(x) < a.name(y)
}

// lengthen appends zeros to a slice until it has at least n elements.
func lengthen[T any](s []T, n int) []T { return append(s, make([]T, max(n-len(s), 0))...) }
