package engine

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/data/schemas"
)

// State is the contents of a table at one moment. It is immutable: a commit makes the next one, and
// callers must not change anything that it refers to.
type State struct {
	root
	version  uint64 // counts commits since the store was opened
	Revision uint64 // counts those that changed rows or schema
	restores int    // counts restores

	Schema  *schemas.Schema // nil until set
	Shape   *Shape          // of schema
	Imports []*ImportRecord // oldest first
	Blocks  []*Block        // by place
	values  []*value        // by name

	once    sync.Once
	ordered []*Block // see InOrder
	// the id of the import that holds feedback, if there is one; InOrder sets it
	feedbackID string
}

// entries yields all that the directory holds.
func (st *State) entries() iter.Seq[entry] {
	return func(yield func(entry) bool) {
		_ = yieldAll(st.Blocks, yield) && yieldAll(st.Imports, yield) && yieldAll(st.values, yield)
	}
}

func yieldAll[E entry](all []E, yield func(entry) bool) bool {
	return !slices.ContainsFunc(all, func(e E) bool { return !yield(e) })
}

// InOrder returns the blocks in the order of their rows: import by import.
func (st *State) InOrder() []*Block {
	st.once.Do(func() {
		st.ordered = byImport(st.Blocks, st.Imports)
		if r := st.Feedback(); r != nil {
			st.feedbackID = r.ID
		}
	})
	return st.ordered
}

// byImport returns blocks in the order of their imports. Those of one import keep their order.
func byImport(blocks []*Block, imports []*ImportRecord) []*Block {
	of := make(map[string][]*Block, len(imports))
	for _, b := range blocks {
		of[b.ImportID] = append(of[b.ImportID], b)
	}
	ordered := make([]*Block, 0, len(blocks))
	for _, r := range imports {
		ordered = append(ordered, of[r.ID]...)
	}
	return ordered
}

func comparePlace(b *Block, place uint64) int { return cmp.Compare(b.Place, place) }
func compareName(v *value, name string) int   { return strings.Compare(v.name, name) }

// Block returns the block at a place, nil if there is none.
func (st *State) Block(place uint64) *Block {
	if i, found := slices.BinarySearchFunc(st.Blocks, place, comparePlace); found {
		return st.Blocks[i]
	}
	return nil
}

// value returns the value of a name, nil if there is none.
func (st *State) value(name string) *value {
	if i, found := slices.BinarySearchFunc(st.values, name, compareName); found {
		return st.values[i]
	}
	return nil
}

// FindImport returns the oldest import that matches, nil if there is none.
func (st *State) FindImport(match func(*ImportRecord) bool) *ImportRecord {
	if i := slices.IndexFunc(st.Imports, match); i >= 0 {
		return st.Imports[i]
	}
	return nil
}

// Import returns the import with an id, nil if there is none.
func (st *State) Import(id string) *ImportRecord {
	return st.FindImport(func(r *ImportRecord) bool { return r.ID == id })
}

// Feedback returns the import that holds feedback, nil before the first.
func (st *State) Feedback() *ImportRecord {
	return st.FindImport(func(r *ImportRecord) bool { return r.Feedback })
}

// IsFeedback reports whether block i of InOrder holds feedback. It is cheap enough for each row.
func (st *State) IsFeedback(i int) bool {
	blocks := st.InOrder()
	return blocks[i].ImportID == st.feedbackID
}

// Len returns the number of rows, including hidden ones.
func (st *State) Len() (n int64) {
	for _, r := range st.Imports {
		n += int64(r.Rows + r.Hidden)
	}
	return n
}

// BlocksOf returns the blocks of an import, in the order of their rows.
func (st *State) BlocksOf(importID string) []*Block {
	return slices.DeleteFunc(slices.Clone(st.Blocks),
		func(b *Block) bool { return b.ImportID != importID })
}

// Count returns the number of visible rows in a part.
func (st *State) Count(part Part) (n int) {
	for _, r := range st.Imports {
		n += r.in(part)
	}
	return n
}

// firstRow returns the number of a block's first row in its import, counted from 1.
func (st *State) firstRow(of *Block) int {
	n := 1
	for _, b := range st.Blocks {
		if b.ImportID == of.ImportID && b.Place < of.Place {
			n += b.Len()
		}
	}
	return n
}

// ValueNames returns the sorted names of values that have a prefix.
func (st *State) ValueNames(prefix string) (names []string) {
	i, _ := slices.BinarySearchFunc(st.values, prefix, compareName)
	for ; i < len(st.values) && strings.HasPrefix(st.values[i].name, prefix); i++ {
		names = append(names, st.values[i].name)
	}
	return names
}
