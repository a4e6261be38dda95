// Package memo caches the last result of a pure function, such as a value that every round derives
// from the same schema.
package memo

import "sync/atomic"

// Last holds one result and its key. The zero value is empty. It is safe for concurrent use.
type Last[K comparable, V any] struct{ last atomic.Pointer[entry[K, V]] }

type entry[K comparable, V any] struct {
	key   K
	value V
}

// Get returns the result of compute, which must depend only on the key. Neither the result nor
// anything that the key points to may be modified afterwards.
func (l *Last[K, V]) Get(key K, compute func() V) V {
	e := l.last.Load()
	if e == nil || e.key != key {
		e = &entry[K, V]{key, compute()}
		l.last.Store(e)
	}
	return e.value
}
