package nn

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/model/internal/flat"
)

// ErrID is wrapped by errors about an id that is not in its table.
var ErrID = errors.New("id out of range")

// lookup is a layer whose parameters are rows of equal length, of which an example reads only a
// few. It reads ids from the network's input. Its tables lie one after the other, from the layer's
// first parameter on. Gradients, optimiser state and copies only touch rows that were read.
type lookup interface {
	layer
	rows() (rows, length int)
	// badID returns the index of the first value of in that is not a valid id, and the number of rows
	// in its table; -1 if all are valid.
	badID(in []float32) (at, rows int)
	// markRows adds the rows that the examples in in read.
	markRows(in []float32, rows *rowSet)
	// reads calls each for every column of the input's last axis that is read, with the number of rows
	// in its table.
	reads(each func(column, rows int))
}

// The compiler finds lookup layers by a type assertion, which would fail silently.
var _, _ lookup = (*embedding)(nil), (*embeddingBag)(nil)

// ID returns v as a row number below rows, or -1.
func ID(v float32, rows int) int {
	i := int(v)
	if v >= 0 && v < float32(rows) {
		return i
	}
	return -1
}

// rowSet is a set of rows in insertion order. Clearing it costs nothing.
type rowSet struct {
	mark  []uint32 // for each row the round in which it was last added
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

// add reports whether the row is new.
func (s *rowSet) add(row int) bool {
	if s.mark[row] == s.round {
		return false
	}
	s.mark[row] = s.round
	s.list = append(s.list, int32(row))
	return true
}

// tableRowSets holds the row sets that a Trainer keeps for a lookup layer.
type tableRowSets struct {
	training rowSet // rows that any example of this training reads
	batch    rowSet // rows that this batch reads
}

// newTableRowSets returns nil unless the node is a lookup.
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

// checkIDs returns an error for an id that is not in its table.
func (t *Trainer) checkIDs(first int, x []float32) error {
	if at, rows := t.network.BadID(x); at >= 0 {
		w := t.network.Inputs()
		return fmt.Errorf("example %d: value %d is %v, want a whole number of 0 to %d: %w",
			first+at/w, at%w, x[at], rows-1, ErrID)
	}
	return nil
}

// findTouched finds the parts of the parameters that training on x may change: all except frozen
// layers, and except the embedding rows that x does not read, unless every is set.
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

// ranges appends the ranges of the given rows of lookups, and of all parameters of other layers.
// It leaves out frozen layers, and joins adjacent ranges.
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
