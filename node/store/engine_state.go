package store

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/data/schemas"
)

// state is the contents of a store at one moment. It never changes; a commit makes the next one.
type state struct {
	root
	version  uint64 // counts commits since the store was opened
	revision uint64 // counts those that changed rows or schema
	restores int    // counts restores

	schema  *schemas.Schema // nil until set
	shape   *shape          // of schema
	imports []*record       // oldest first
	blocks  []*block        // by place
	values  []*value        // by name

	once    sync.Once
	ordered []*block // see inOrder
	// the id of the import that holds feedback, if there is one; inOrder sets it
	feedbackID string
}

// entries yields all that the directory holds.
func (st *state) entries() iter.Seq[entry] {
	return func(yield func(entry) bool) {
		_ = yieldAll(st.blocks, yield) && yieldAll(st.imports, yield) && yieldAll(st.values, yield)
	}
}

func yieldAll[E entry](all []E, yield func(entry) bool) bool {
	return !slices.ContainsFunc(all, func(e E) bool { return !yield(e) })
}

// inOrder returns the blocks in the order of their rows: import by import.
func (st *state) inOrder() []*block {
	st.once.Do(func() {
		st.ordered = byImport(st.blocks, st.imports)
		if r := st.feedback(); r != nil {
			st.feedbackID = r.ID
		}
	})
	return st.ordered
}

// byImport returns blocks in the order of their imports. Those of one import keep their order.
func byImport(blocks []*block, imports []*record) []*block {
	of := make(map[string][]*block, len(imports))
	for _, b := range blocks {
		of[b.owner] = append(of[b.owner], b)
	}
	ordered := make([]*block, 0, len(blocks))
	for _, r := range imports {
		ordered = append(ordered, of[r.ID]...)
	}
	return ordered
}

func comparePlace(b *block, place uint64) int { return cmp.Compare(b.place, place) }
func compareName(v *value, name string) int   { return strings.Compare(v.name, name) }

// block returns the block at a place, nil if there is none.
func (st *state) block(place uint64) *block {
	if i, found := slices.BinarySearchFunc(st.blocks, place, comparePlace); found {
		return st.blocks[i]
	}
	return nil
}

// value returns the value of a name, nil if there is none.
func (st *state) value(name string) *value {
	if i, found := slices.BinarySearchFunc(st.values, name, compareName); found {
		return st.values[i]
	}
	return nil
}

// importWhere returns the oldest import that matches, nil if there is none.
func (st *state) importWhere(match func(*record) bool) *record {
	if i := slices.IndexFunc(st.imports, match); i >= 0 {
		return st.imports[i]
	}
	return nil
}

func (st *state) byID(id string) *record {
	return st.importWhere(func(r *record) bool { return r.ID == id })
}

// feedback returns the import that holds feedback, nil before the first.
func (st *state) feedback() *record {
	return st.importWhere(func(r *record) bool { return r.Feedback })
}

// count returns the number of visible rows in a part.
func (st *state) count(part Part) (n int) {
	for _, r := range st.imports {
		n += r.in(part)
	}
	return n
}

// firstRow returns the number of a block's first row in its import, counted from 1.
func (st *state) firstRow(of *block) int {
	n := 1
	for _, b := range st.blocks {
		if b.owner == of.owner && b.place < of.place {
			n += b.rows()
		}
	}
	return n
}

// names returns the sorted names of values that have a prefix.
func (st *state) names(prefix string) (names []string) {
	i, _ := slices.BinarySearchFunc(st.values, prefix, compareName)
	for ; i < len(st.values) && strings.HasPrefix(st.values[i].name, prefix); i++ {
		names = append(names, st.values[i].name)
	}
	return names
}
