package timeline

// loading holds the events that Load has received, in order of arrival.
type loading[E any] struct {
	events  []E
	owners  []int32           // the number of each event's entity
	numbers map[float64]int32 // by entity
	counts  []int32           // events by the number of their entity
}

// Load fills an empty index with about n events. `fill` must add them, and may not read or delete
// any. The result is the same as without Load, but all events share one allocation. This takes
// about half the memory, because many growing slices fragment the heap.
//
// An entity that later grows gets its own slice. The shared allocation never shrinks, so load the
// index again after many changes.
func (x *Index[E]) Load(n int, fill func()) {
	l := &loading[E]{events: make([]E, 0, n), owners: make([]int32, 0, n),
		numbers: map[float64]int32{}}
	x.loading = l
	fill()
	x.loading = nil
	ends := l.groupByEntity()
	for entity, number := range l.numbers {
		end := ends[number]
		x.Events[entity] = l.events[end-l.counts[number] : end : end]
	}
}

func (l *loading[E]) add(entity float64, e E) {
	number, known := l.numbers[entity]
	if !known {
		number = int32(len(l.counts))
		l.numbers[entity], l.counts = number, append(l.counts, 0)
	}
	l.counts[number]++
	l.events, l.owners = append(l.events, e), append(l.owners, number)
}

// groupByEntity is a stable counting sort in place. It overwrites l.owners, and returns the position
// after each entity's last event.
func (l *loading[E]) groupByEntity() (ends []int32) {
	next := make([]int32, len(l.counts))
	for number := 1; number < len(next); number++ {
		next[number] = next[number-1] + l.counts[number-1]
	}
	places := l.owners
	for i, number := range l.owners {
		places[i] = next[number]
		next[number]++
	}
	for i := range places {
		for to := places[i]; int(to) != i; to = places[i] {
			l.events[i], l.events[to] = l.events[to], l.events[i]
			places[i], places[to] = places[to], to
		}
	}
	return next
}
