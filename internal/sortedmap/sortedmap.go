// Package sortedmap provides an immutable map with sorted string keys. A change takes logarithmic
// time and returns a new map, which shares nearly all of its memory with the old one.
//
//	var ages sortedmap.Map[int]
//	next := ages.With("ada", 36) // ages is still empty
//
// The map is a treap (Seidel and Aragon 1996) whose priorities are hashes of the keys. Its shape
// therefore depends only on its contents, so a replayed map equals one read from a snapshot.
package sortedmap

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"iter"
	"maps"
)

// Map is an immutable map. The zero value is empty. Its JSON form is that of a Go map.
type Map[V any] struct {
	root *tree[V]
	size int
}

type tree[V any] struct {
	key         string
	value       *V
	priority    uint64 // no descendant has a higher one
	left, right *tree[V]
}

// Len returns the number of entries.
func (m Map[V]) Len() int { return m.size }

// Get returns the value of a key, and whether the key exists.
func (m Map[V]) Get(key string) (value V, ok bool) {
	for t := m.root; t != nil; {
		switch {
		case key < t.key:
			t = t.left
		case key > t.key:
			t = t.right
		default:
			return *t.value, true
		}
	}
	return value, false
}

// With returns a map in which key has the given value.
func (m Map[V]) With(key string, value V) Map[V] {
	hash := sha256.Sum256([]byte(key))
	entry := &tree[V]{key: key, value: &value, priority: binary.BigEndian.Uint64(hash[:])}
	below, above, dropped := m.root.split(key)
	return Map[V]{join(join(below, entry), above), m.size - dropped + 1}
}

// Without returns a map that lacks key.
func (m Map[V]) Without(key string) Map[V] {
	below, above, dropped := m.root.split(key)
	return Map[V]{join(below, above), m.size - dropped}
}

// All yields the entries in the order of their keys.
func (m Map[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) { m.root.walk(yield) }
}

// MarshalJSON implements json.Marshaler.
func (m Map[V]) MarshalJSON() ([]byte, error) { return json.Marshal(maps.Collect(m.All())) }

// UnmarshalJSON implements json.Unmarshaler.
func (m *Map[V]) UnmarshalJSON(b []byte) error {
	var entries map[string]V
	if err := json.Unmarshal(b, &entries); err != nil {
		return err
	}
	*m = Map[V]{}
	for key, value := range entries {
		*m = m.With(key, value)
	}
	return nil
}

// split returns the entries on either side of key, and the number of entries with that key.
func (t *tree[V]) split(key string) (below, above *tree[V], dropped int) {
	switch {
	case t == nil:
		return nil, nil, 0
	case key < t.key:
		below, above, dropped = t.left.split(key)
		return below, t.withChildren(above, t.right), dropped
	case key > t.key:
		below, above, dropped = t.right.split(key)
		return t.withChildren(t.left, below), above, dropped
	}
	return t.left, t.right, 1
}

// join merges two trees. All keys of the first must precede those of the second.
func join[V any](below, above *tree[V]) *tree[V] {
	switch {
	case below == nil:
		return above
	case above == nil:
		return below
	case below.priority >= above.priority:
		return below.withChildren(below.left, join(below.right, above))
	}
	return above.withChildren(join(below, above.left), above.right)
}

func (t *tree[V]) withChildren(left, right *tree[V]) *tree[V] {
	return &tree[V]{t.key, t.value, t.priority, left, right}
}

func (t *tree[V]) walk(yield func(string, V) bool) bool {
	return t == nil || t.left.walk(yield) && yield(t.key, *t.value) && t.right.walk(yield)
}
