package timeline

import (
	"math"
	"slices"
)

// Lists is like Index for entities that are numbered from 0. It needs 8 bytes per loaded list and
// no pointers, so the garbage collector does not scan it. Its zero value has only empty lists.
type Lists[E any] struct {
	spans  []span // by list
	shared []E    // the events that were loaded
	own    [][]E  // the lists that have grown since

	loading bool
	owners  []int32 // during loading, the list of each of `shared`
}

// span locates a list in Lists.shared. If `from` is `grown`, the list is Lists.own[to] instead.
type span struct{ from, to uint32 }

const grown = math.MaxUint32

// Of returns a list. The caller may reorder its events.
func (x *Lists[E]) Of(list int32) []E {
	if int(list) >= len(x.spans) {
		return nil
	}
	s := x.spans[list]
	if s.from == grown {
		return x.own[s.to]
	}
	return x.shared[s.from:s.to:s.to]
}

// Add appends an event to a list.
func (x *Lists[E]) Add(list int32, e E) {
	for int(list) >= len(x.spans) {
		x.spans = append(x.spans, span{})
	}
	s := &x.spans[list]
	if x.loading {
		*s = span{uint32(len(x.shared)), uint32(len(x.shared) + 1)}
		x.shared = append(x.shared, e)
		x.owners = append(x.owners, list)
		return
	}
	if s.from != grown {
		x.own = append(x.own, x.Of(list))
		*s = span{grown, uint32(len(x.own) - 1)}
	}
	x.own[s.to] = appendTightly(x.own[s.to], e)
}

// Delete removes the event at a position of a list.
func (x *Lists[E]) Delete(list int32, at int) {
	rest := slices.Delete(x.Of(list), at, at+1)
	if s := &x.spans[list]; s.from == grown {
		x.own[s.to] = rest
	} else {
		s.to--
	}
}

// BeginLoad prepares empty lists for about n calls of Add, whose events then share one allocation;
// see Index.Load. Until EndLoad, Of returns only a list's last event, and Delete is not allowed.
func (x *Lists[E]) BeginLoad(n int) {
	*x = Lists[E]{loading: true, shared: make([]E, 0, n), owners: make([]int32, 0, n)}
}

// EndLoad makes all events visible.
func (x *Lists[E]) EndLoad() {
	l := loading[E]{events: x.shared, owners: x.owners, counts: make([]int32, len(x.spans))}
	for _, list := range l.owners {
		l.counts[list]++
	}
	spans := make([]span, len(x.spans))
	for list, end := range l.groupByEntity() {
		spans[list] = span{uint32(end - l.counts[list]), uint32(end)}
	}
	*x = Lists[E]{spans: spans, shared: l.events}
}
