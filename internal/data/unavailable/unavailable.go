// Package unavailable holds the list of items that a table's recommenders must omit, such as those
// that are sold out. Items are listed by name, so a list outlives releases and may name items that
// no schema has yet.
package unavailable

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// These limits bound the memory of a list, which a node keeps loaded.
const maxItems, maxBytes = 2 * schemas.MaxNames, 4 << 20

// MaxChange limits the items that one request names.
const MaxChange = 2 * maxItems

// ErrInvalid is wrapped by the errors for a change that a retry cannot fix.
var ErrInvalid = errors.New("invalid list of unavailable items")

// List is a sorted set of item names. It is never modified, so its address identifies its contents.
type List struct {
	Items []string `json:"items"`
}

// Has reports whether the list, which may be nil, has an item.
func (l *List) Has(name string) (listed bool) {
	if l != nil {
		_, listed = slices.BinarySearch(l.Items, name)
	}
	return listed
}

// Change edits a list. Its fields are applied in order, and its zero value changes nothing.
type Change struct {
	Set    []Name `json:"set"` // replaces the list, unless it is nil
	Add    []Name `json:"add"`
	Remove []Name `json:"remove"`
}

// Name is an item's name as it appears in data files.
type Name string

// UnmarshalJSON accepts a string or a number.
func (n *Name) UnmarshalJSON(b []byte) error {
	if b[0] != '"' && json.Unmarshal(b, (*json.Number)(n)) == nil {
		return nil
	}
	return json.Unmarshal(b, (*string)(n))
}

// Apply returns the list that results from changing the given items.
func (c Change) Apply(items []string) (*List, error) {
	listed := map[string]bool{}
	for _, item := range items {
		listed[item] = c.Set == nil
	}
	for i, name := range slices.Concat(c.Set, c.Add, c.Remove) {
		item := schemas.Composed(strings.TrimSpace(string(name)))
		if item == "" || !utf8.ValidString(item) {
			return nil, usererr.WithKind(fmt.Errorf("item %d is empty or not UTF-8", i+1), ErrInvalid)
		}
		listed[item] = i < len(c.Set)+len(c.Add)
	}
	next, size := &List{Items: []string{}}, 0
	for item, kept := range listed {
		if kept {
			next.Items, size = append(next.Items, item), size+len(item)
		}
	}
	if len(next.Items) > maxItems || size > maxBytes {
		return nil, usererr.WithKind(fmt.Errorf("the list is limited to %d items and %d MiB",
			maxItems, maxBytes>>20), ErrInvalid)
	}
	slices.Sort(next.Items)
	return next, nil
}

// Cache remembers the ids of a list's items, so that requests look up no names. It is safe for
// concurrent use.
type Cache struct {
	mu        sync.Mutex // guards the fields below
	list      *List
	catalogue *schemas.Catalogue
	ids       []int32
}

// IDs returns the ids of the listed items that the catalogue has. The list may be nil. Callers may
// append to the result, but must not modify its elements.
func (c *Cache) IDs(l *List, catalogue *schemas.Catalogue) []int32 {
	if l == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.list != l || c.catalogue != catalogue {
		names := make([]any, len(l.Items))
		for i, name := range l.Items {
			names[i] = name
		}
		c.list, c.catalogue = l, catalogue
		c.ids, _, _ = catalogue.Find(names) // cannot fail for strings
	}
	return slices.Clip(c.ids)
}
