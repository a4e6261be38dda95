package engine

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/data/schemas"
)

// State is the contents of a table at one point in time. It is immutable: each commit creates a new
// State, and callers must not modify anything that it refers to.
type State struct {
	root
	version uint64 // number of commits since the store was opened
	// Revision is the number of commits that have changed rows or the schema since the store was
	// opened.
	Revision uint64
	restores int // number of backups restored since the store was opened

	Schema  *schemas.Schema // nil if the table has no schema yet
	Shape   *Shape          // row layout of Schema
	Imports []*ImportRecord // oldest first
	Blocks  []*Block        // sorted by Block.Place
	values  []*value        // named values, sorted by name

	once    sync.Once
	ordered []*Block // cached result of InOrder
	// feedbackID caches the id of the import that holds feedback. InOrder sets it, and leaves it
	// empty if there is no such import.
	feedbackID string
}

// entries iterates over all directory entries: blocks, imports and values.
func (st *State) entries() iter.Seq[entry] {
	return func(yield func(entry) bool) {
		_ = yieldAll(st.Blocks, yield) && yieldAll(st.Imports, yield) && yieldAll(st.values, yield)
	}
}

func yieldAll[E entry](all []E, yield func(entry) bool) bool {
	return !slices.ContainsFunc(all, func(e E) bool { return !yield(e) })
}

// InOrder returns the blocks in row order: grouped by import, oldest import first.
func (st *State) InOrder() []*Block {
	st.once.Do(func() {
		st.ordered = byImport(st.Blocks, st.Imports)
		if r := st.Feedback(); r != nil {
			st.feedbackID = r.ID
		}
	})
	return st.ordered
}

// byImport returns the blocks grouped by import. The groups are in the same order as the given
// imports. Blocks of the same import keep their relative order.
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

// Block returns the block with the given sequence number (`place`), or nil if there is none.
func (st *State) Block(place uint64) *Block {
	if i, found := slices.BinarySearchFunc(st.Blocks, place, comparePlace); found {
		return st.Blocks[i]
	}
	return nil
}

// value returns the named value, or nil if there is none.
func (st *State) value(name string) *value {
	if i, found := slices.BinarySearchFunc(st.values, name, compareName); found {
		return st.values[i]
	}
	return nil
}

// ValueID returns a number that changes whenever the named value is written. It is 0 if there is no
// such value.
func (st *State) ValueID(name string) uint64 {
	if v := st.value(name); v != nil {
		return v.id
	}
	return 0
}

// ValuesID is like ValueID, for all values whose name starts with prefix.
func (st *State) ValuesID(prefix string) (id uint64) {
	const prime = 1099511628211
	i, _ := slices.BinarySearchFunc(st.values, prefix, compareName)
	for ; i < len(st.values) && strings.HasPrefix(st.values[i].name, prefix); i++ {
		id = (id + st.values[i].id) * prime
	}
	return id
}

// FindImport returns the oldest import for which match returns true, or nil if there is none.
func (st *State) FindImport(match func(*ImportRecord) bool) *ImportRecord {
	if i := slices.IndexFunc(st.Imports, match); i >= 0 {
		return st.Imports[i]
	}
	return nil
}

// Import returns the import with the given id, or nil if there is none.
func (st *State) Import(id string) *ImportRecord {
	return st.FindImport(func(r *ImportRecord) bool { return r.ID == id })
}

// NextOrder returns the ImportRecord.Order of the next import.
func (st *State) NextOrder() uint64 {
	if len(st.Imports) == 0 {
		return 1
	}
	return st.Imports[len(st.Imports)-1].Order + 1
}

// Feedback returns the import that holds feedback, or nil if no feedback has been stored.
func (st *State) Feedback() *ImportRecord {
	return st.FindImport(func(r *ImportRecord) bool { return r.Feedback })
}

// IsFeedback reports whether the block at index i in InOrder holds feedback. It is cheap enough to
// call for every row.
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

// BlocksOf returns the blocks of an import in row order.
func (st *State) BlocksOf(importID string) []*Block {
	return slices.DeleteFunc(slices.Clone(st.Blocks),
		func(b *Block) bool { return b.ImportID != importID })
}

// Count returns the number of visible rows in a split that are not waiting.
func (st *State) Count(part Part) (n int) {
	for _, r := range st.Imports {
		n += r.in(part)
	}
	return n
}

// Waiting returns the number of visible rows that wait for their outcome.
func (st *State) Waiting() (n int) {
	for _, r := range st.Imports {
		n += r.Waiting
	}
	return n
}

// firstRow returns the position of a block's first row within its import, counting from 1.
func (st *State) firstRow(of *Block) int {
	n := 1
	for _, b := range st.Blocks {
		if b.ImportID == of.ImportID && b.Place < of.Place {
			n += b.Len()
		}
	}
	return n
}

// ValueNames returns the sorted names of all stored values whose name starts with prefix.
func (st *State) ValueNames(prefix string) (names []string) {
	i, _ := slices.BinarySearchFunc(st.values, prefix, compareName)
	for ; i < len(st.values) && strings.HasPrefix(st.values[i].name, prefix); i++ {
		names = append(names, st.values[i].name)
	}
	return names
}
