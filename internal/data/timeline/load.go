package timeline

// loading holds the events that Load has received, in order of arrival. Each entity has a slot in
// `counts`.
type loading[E any] struct {
	events []E
	owners []int32           // the slot of each event's entity
	slots  map[float64]int32 // by entity
	counts []int32           // the number of events of each entity
}

// Load fills an empty index with about n events, which `fill` must add. They are invisible until
// Load returns. All events then share one allocation. This avoids the fragmentation of many growing
// slices, which can double the heap.
//
// An entity that later grows gets its own slice. The shared allocation never shrinks, so load the
// index again after many changes.
func (x *Index[E]) Load(n int, fill func()) {
	l := &loading[E]{events: make([]E, 0, n), owners: make([]int32, 0, n), slots: map[float64]int32{}}
	x.loading = l
	fill()
	x.loading, x.Events = nil, make(map[float64][]E, len(l.slots))
	ends := l.groupByEntity()
	for entity, slot := range l.slots {
		end := ends[slot]
		x.Events[entity] = l.events[end-l.counts[slot] : end : end]
	}
}

func (l *loading[E]) add(entity float64, e E) {
	slot, known := l.slots[entity]
	if !known {
		slot = int32(len(l.counts))
		l.slots[entity], l.counts = slot, append(l.counts, 0)
	}
	l.counts[slot]++
	l.events, l.owners = append(l.events, e), append(l.owners, slot)
}

// groupByEntity is a stable counting sort in place. It overwrites l.owners, and returns the position
// after each entity's last event.
func (l *loading[E]) groupByEntity() (ends []int32) {
	next := make([]int32, len(l.counts))
	for slot := 1; slot < len(next); slot++ {
		next[slot] = next[slot-1] + l.counts[slot-1]
	}
	places := l.owners
	for i, slot := range l.owners {
		places[i] = next[slot]
		next[slot]++
	}
	for i := range places {
		for to := places[i]; int(to) != i; to = places[i] {
			l.events[i], l.events[to] = l.events[to], l.events[i]
			places[i], places[to] = places[to], to
		}
	}
	return next
}
