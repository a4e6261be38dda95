// Package timeline indexes events by entity, such as purchases by customer. History features and the
// basket recommender both build on it.
package timeline

import "slices"

// Index holds each entity's events in one compact slice. Changes are cheap, because they only record
// what the owner must sort again before it reads. It is not safe for concurrent use.
type Index[E any] struct {
	Events map[float64][]E // by the stored id of the entity
	// Changed holds, for each entity that has changed since the last call of Settled, the position of
	// its first event that may be out of order.
	Changed map[float64]int32

	events  int
	loading *loading[E] // nil except during Load
}

// New returns an empty index.
func New[E any]() *Index[E] {
	return &Index[E]{Events: map[float64][]E{}, Changed: map[float64]int32{}}
}

// Len returns the number of events of all entities.
func (x *Index[E]) Len() int { return x.events }

// Touch marks an entity as changed from the given position on. It reports whether the entity was
// unchanged before.
func (x *Index[E]) Touch(entity float64, from int) (first bool) {
	before, changed := x.Changed[entity]
	if !changed || from < int(before) {
		x.Changed[entity] = int32(from)
	}
	return !changed
}

// Add appends an event.
func (x *Index[E]) Add(entity float64, e E) {
	events := x.Events[entity]
	x.Touch(entity, len(events))
	x.events++
	if x.loading != nil {
		x.loading.add(entity, e)
		return
	}
	x.Events[entity] = appendTightly(events, e)
}

// appendTightly is like append, which would double the capacity of a short slice.
func appendTightly[E any](events []E, e E) []E {
	if len(events) == cap(events) {
		events = append(make([]E, 0, len(events)+len(events)/4+2), events...)
	}
	return append(events, e)
}

// Delete removes those events of an entity, from the given position on, that `drop` selects. It
// calls `drop` once for each event, in order.
func (x *Index[E]) Delete(entity float64, from int, drop func(E) bool) {
	x.Touch(entity, from)
	events := x.Events[entity]
	kept := events[:from+len(slices.DeleteFunc(events[from:], drop))]
	x.events -= len(events) - len(kept)
	switch {
	case len(kept) == 0:
		delete(x.Events, entity)
	case cap(kept) > len(kept)+len(kept)/3+2:
		x.Events[entity] = slices.Clone(kept)
	default:
		x.Events[entity] = kept
	}
}

// Settled records that the owner has sorted all changed entities.
func (x *Index[E]) Settled() { x.Changed = map[float64]int32{} }
