package nn

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
)

// ErrID is wrapped by errors about an input id that has no row in its embedding table.
var ErrID = errors.New("id out of range")

// lookup is implemented by embedding layers. Their parameters are tables whose rows have equal
// length, and each example reads only a few rows. Such a layer takes its ids directly from the
// network's input. Its tables are stored consecutively, starting at the layer's first parameter.
// The trainer updates gradients, optimiser state and parameter copies only for the rows that were
// read.
type lookup interface {
	layer
	rows() (rows, length int)
	// badID finds the first input value that is not a valid id. It returns the value's index and
	// the number of rows in the embedding table that the value refers to. The index is -1 if all
	// ids are valid.
	badID(in []float32) (at, rows int)
	// markRows finds the embedding rows that the given examples read, and adds their indices to the
	// given set.
	markRows(in []float32, rows *rowSet)
	// reads invokes the callback once for each input column that the layer uses. The callback
	// receives the column's index along the last axis, and the number of rows in the column's
	// embedding table.
	reads(each func(column, rows int))
}

// Compile detects lookup layers with a type assertion, which would fail silently if a method were
// missing. Check the method sets at build time.
var _, _ lookup = (*embedding)(nil), (*embeddingBag)(nil)

// ID converts v to a row index in [0, rows). It returns -1 if v is out of range.
func ID(v float32, rows int) int {
	i := int(v)
	if v >= 0 && v < float32(rows) {
		return i
	}
	return -1
}

// rowSet is a set of row indices that remembers insertion order. Clearing it takes constant time.
type rowSet struct {
	// `mark` has one entry per possible row. Row i is in the set if mark[i] equals the counter
	// `round`. Incrementing that counter therefore empties the set.
	mark  []uint32
	round uint32
	list  []int32
}

func (s *rowSet) clear() {
	s.list = s.list[:0]
	if s.round++; s.round == 0 {
		clear(s.mark)
		s.round = 1
	}
}

// add inserts row into the set and reports whether it was absent.
func (s *rowSet) add(row int) bool {
	if s.mark[row] == s.round {
		return false
	}
	s.mark[row] = s.round
	s.list = append(s.list, int32(row))
	return true
}

// tableRowSets records which rows of an embedding layer a Trainer has read, so that the trainer can
// skip the other rows.
type tableRowSets struct {
	training rowSet // rows read by any example in the current training run
	batch    rowSet // rows read by the current batch
}

// newTableRowSets allocates the row sets for a lookup layer. It returns nil for other layers.
func newTableRowSets(n *node) *tableRowSets {
	if n.table == nil {
		return nil
	}
	rows, _ := n.table.rows()
	return &tableRowSets{training: rowSet{mark: make([]uint32, rows)},
		batch: rowSet{mark: make([]uint32, rows)}}
}

func (n *Network) BadID(x []float32) (at, rows int) {
	for i := range n.nodes {
		if l := n.nodes[i].table; l != nil {
			if at, rows := l.badID(x); at >= 0 {
				return at, rows
			}
		}
	}
	return -1, 0
}

// checkIDs returns an error if the examples x contain an id that has no row in its embedding table.
// The error numbers the examples starting at `first`.
func (t *Trainer) checkIDs(first int, x []float32) error {
	if at, rows := t.network.BadID(x); at >= 0 {
		w := t.network.Inputs()
		return fmt.Errorf("example %d: value %d is %v; expected an integer from 0 to %d: %w",
			first+at/w, at%w, x[at], rows-1, ErrID)
	}
	return nil
}

// findTouched sets t.touched to the parameter ranges that training on x may change. Frozen layers
// are excluded. Embedding rows that x does not read are excluded too, unless `every` is true.
func (t *Trainer) findTouched(x []float32, every bool) {
	for i := range t.network.nodes {
		if l := t.network.nodes[i].table; l != nil {
			set := &t.tables[i].training
			set.clear()
			if every {
				for row := range set.mark {
					set.add(row)
				}
				continue
			}
			l.markRows(x, set)
			slices.Sort(set.list)
		}
	}
	t.touched = t.ranges(t.touched[:0], trainingRows)
}

func trainingRows(of *tableRowSets) []int32 { return of.training.list }
func batchRows(of *tableRowSets) []int32    { return of.batch.list }

// ranges appends the parameter ranges of all layers that are not frozen, merging adjacent ranges.
// For an embedding layer, it includes only the table rows that the given callback selects.
func (t *Trainer) ranges(to []flat.Range, rows func(*tableRowSets) []int32) []flat.Range {
	for i := range t.network.nodes {
		n := &t.network.nodes[i]
		if n.frozen {
			continue
		}
		if n.table == nil {
			to = appendRange(to, flat.Range{From: n.paramOffset, To: n.paramOffset + n.size()})
			continue
		}
		_, length := n.table.rows()
		for _, row := range rows(t.tables[i]) {
			from := n.paramOffset + int(row)*length
			to = appendRange(to, flat.Range{From: from, To: from + length})
		}
	}
	return to
}

func appendRange(to []flat.Range, r flat.Range) []flat.Range {
	if last := len(to) - 1; last >= 0 && to[last].To == r.From {
		to[last].To = r.To
		return to
	}
	if r.From == r.To {
		return to
	}
	return append(to, r)
}

func (t *Trainer) Touched() []flat.Range { return t.touched }

func (t *Trainer) Reset(params, global []float32) {
	for _, r := range t.touched {
		copy(params[r.From:r.To], global[r.From:r.To])
	}
}
