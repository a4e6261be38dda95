package basket

import (
	"choir.example/internal/basket/catalogue"
	"choir.example/internal/basket/journal"
)

// minKeptShelf is the number of items from which a value's shelf is kept. Smaller ones are quick to
// build, and an attribute may have as many values as items.
const minKeptShelf = 32

// shelves finds popular items without reading all. It has one shelf with all items of the log, and
// one for each value of an attribute. It follows the changes to the popularity and the catalogue.
type shelves struct {
	model      Model
	assortment *assortment
	recent     *popularity

	all      *shelf // nil if all shelves must be built again
	byValue  map[catalogue.Value]*shelf
	offered  offered
	read     journal.Position // of recent.changes
	scalings int              // of `recent`, when the bounds were computed
}

// update must be called after the log or the catalogue has changed.
func (s *shelves) update() {
	if s.recent.changes == nil {
		s.recent.changes = &journal.Journal{}
	}
	items, complete := s.recent.changes.Read(&s.read)
	if !complete {
		s.all = nil
	}
	if !s.assortment.update(s.updateItem) {
		s.all = nil
	}
	for _, item := range items {
		s.updateItem(item)
	}
	switch {
	case s.all == nil:
		s.build()
	case s.scalings != s.recent.scalings:
		s.all.build()
		s.countAll()
		for _, f := range s.byValue {
			f.build()
		}
	}
	s.scalings = s.recent.scalings
}

func (s *shelves) build() {
	all := make([]int32, s.assortment.items.Len())
	for i := range all {
		all[i] = int32(i)
	}
	s.all = newShelf(s, all[max(s.assortment.items.first, 1):])
	s.countAll()
	s.byValue = map[catalogue.Value]*shelf{}
	for v := range catalogue.Value(s.assortment.index.ValueCount()) {
		if len(s.assortment.index.With(v+1)) >= minKeptShelf {
			s.of(v + 1)
		}
	}
}

// updateItem leaves an item on the shelves of values that it has lost, because the filter rejects
// it.
func (s *shelves) updateItem(item int32) {
	if s.all == nil {
		return
	}
	s.all.update(item)
	s.count(item)
	s.assortment.index.Values(s.assortment.slot(item), func(v catalogue.Value) {
		if f := s.byValue[v]; f != nil {
			f.update(item)
		}
	})
}

// offers reports whether an item of the log is available, and may be shown to anybody who may see
// the node's own popularity.
func (s *shelves) offers(item int32) bool {
	a := s.assortment
	if item < a.items.first || !a.index.Available(a.slots[item]) {
		return false
	}
	return item < a.items.released ||
		s.recent.baskets[item] > 0 && (a.lists(item) || s.supports(item))
}

// supports reports whether enough visitors had an item that the release lacks to show it to others.
func (s *shelves) supports(item int32) bool {
	items := s.assortment.items
	at := int(item - items.released)
	return at < len(s.recent.unlisted) && s.recent.unlisted[at].suffices() && !items.private[item]
}

// search searches the shelves that together hold all items that pass a filter, and maybe others.
func (s *shelves) search(q *search, filter *catalogue.Matcher) {
	values, narrowed := filter.Narrowest()
	if !narrowed {
		s.all.search(q, 1)
	}
	for _, v := range values {
		s.of(v).search(q, 1)
	}
}

func (s *shelves) of(v catalogue.Value) *shelf {
	if f := s.byValue[v]; f != nil {
		return f
	}
	var items []int32
	slots := s.assortment.index.With(v)
	for _, slot := range slots {
		if item := s.assortment.ids[slot]; item != 0 {
			items = append(items, item)
		}
	}
	f := newShelf(s, items)
	if len(slots) >= minKeptShelf {
		s.byValue[v] = f
	}
	return f
}
