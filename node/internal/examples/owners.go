package examples

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
)

// ownerReader reads a table in batches that fit in memory. All rows of one owner are in the same
// batch, in their stored order. Item histories and per-user gradient clipping need this. Owners are
// assigned to batches by a hash of their id. Loading each batch takes a full table scan. If all
// rows fit in memory, there is a single batch.
type ownerReader struct {
	*rows
	w *window
	// singleOwner is true if the buffer is known to be full, and all its rows have the same owner.
	singleOwner bool
	offset      int      // offset of the owner column in a row
	hashes      []uint64 // hashes holds the hash of the row owner's id for each row in the buffer w.
	mine        []bool
	// `share` is the fraction of all row owners that each batch tries to load. Owners are selected
	// by the hash of their id, so a batch covers this fraction of the hash range.
	share float64

	// pick selects the owners to read. If it is nil, all owners are read.
	pick func(owner uint64) bool
	// `truncate` decides what happens if one owner has more rows than the buffer can hold. If it is
	// true, the rows that do not fit are dropped. If it is false, the buffer is enlarged, which
	// fails if there is not enough memory.
	truncate bool

	// `seed` is mixed into the hash of each row owner's id. Owners are read in batches, in order of
	// their hashes, and the next batch starts at the hash `from`.
	seed, from uint64
	done       bool
}

// ownerRowBytes is the extra memory that each row needs when rows are grouped by their owner. It
// includes the owner's hash, the item histories and the row's entry in schemas.Holdings.
const ownerRowBytes = 80

// histories returns a reader that keeps each row owner's rows together, so that the schema's item
// history columns can be computed from them.
func (s *rows) histories() (*ownerReader, error) {
	all, by := countAll(s.snapshot), ""
	maxRows, place := int(min(s.maxBytes/2/(s.rowBytes()+ownerRowBytes), int64(all))), -1
	for _, c := range s.schema.Columns {
		switch {
		case c.By == "" || c.By == by:
		case by == "":
			by = c.By
			place, _ = s.schema.Place(by)
		case maxRows < all:
			if err := s.checkRows("histories grouped by both "+by+" and "+c.By+" require loading all", all,
				"group all histories by the same column"); err != nil {
				return nil, err
			}
			maxRows = all
		}
	}
	return s.byOwner(place, maxRows, float64(all)), nil
}

// checkRows is called when n rows must be loaded at once but exceed the usual memory limit. It
// allows this only if the node owner has set no memory budget and the machine has enough memory.
// Otherwise it returns an error.
func (s *rows) checkRows(what string, n int, otherwise string) error {
	b, need := s.pool.budget, int64(n)*(s.rowBytes()+ownerRowBytes)
	if fits, _ := memory.Fits(need); fits && !b.Explicit {
		return nil
	}
	enough := programMemory + int64(float64(b.Memory-programMemory)*float64(2*need)/float64(s.maxBytes)) + mib
	return b.memoryError(fmt.Sprintf("%s %d rows at once", what, n), need, enough, otherwise)
}

// byOwner returns a reader that loads up to maxRows rows at a time and keeps the rows of each owner
// together. `place` is the offset of the owner column in a row. `expected` is the estimated total
// number of rows.
func (s *rows) byOwner(place, maxRows int, expected float64) *ownerReader {
	o := &ownerReader{rows: s, w: newWindow(max(maxRows, 1), s.values), offset: place, share: 1}
	if expected > float64(maxRows) {
		o.share = targetFill * float64(maxRows) / expected
	}
	return o
}

// targetFill is how full an ownerReader aims to make its buffer with each batch of rows. If the
// buffer still overflows, about a quarter of the batch's row owners are deferred to the next batch.
const targetFill = .9

// begin starts a pass over the rows. The seed decides which row owners are read in the same batch.
func (o *ownerReader) begin(seed uint64) { o.seed, o.from, o.done = seed, 0, false }

// fill scans the table and loads the rows of the next batch of row owners into the buffer.
func (o *ownerReader) fill() error {
	o.w.reset()
	o.hashes, o.mine, o.tags, o.singleOwner = o.hashes[:0], o.mine[:0], o.tags[:0], false
	to, number, large := uint64(math.MaxUint64), uint64(0), map[uint64]int{}
	if span := o.share * 0x1p64; span < float64(to-o.from) {
		to = o.from + min(uint64(span), to-o.from)
	}
	for block := range o.counts {
		if err := o.read(block, func(row schemas.Row, mine bool) {
			number++
			owner := ownerID(row[o.offset], number)
			h := mix(owner ^ o.seed)
			if h < o.from || h > to || o.pick != nil && !o.pick(owner) {
				return
			}
			if o.w.full() {
				to = o.narrow(h, to)
			}
			if h <= to && o.w.full() {
				large[h]++
			} else if h <= to {
				if mine {
					row = o.withVectors(row)
				}
				o.w.add(row)
				o.hashes, o.mine = append(o.hashes, h), append(o.mine, mine)
				if mine && o.tag != nil {
					o.tags = append(o.tags, o.tag(o.at))
				}
			}
		}); err != nil {
			return err
		}
	}
	if len(o.hashes) > 0 && large[o.hashes[0]] > 0 && !o.truncate {
		return o.widen(len(o.hashes) + large[o.hashes[0]])
	}
	o.from, o.done = to+1, to == math.MaxUint64
	return nil
}

// widen enlarges the buffer to n rows and reads the batch again. It is called when the rows of a
// single owner do not fit in the buffer.
func (o *ownerReader) widen(n int) error {
	if err := o.checkRows("the history of one customer requires loading", n,
		"leave the owner column empty in rows that belong to no customer"); err != nil {
		return err
	}
	o.w = newWindow(n, o.values)
	return o.fill()
}

// narrow frees space in a full buffer so that another row can be added. h is the hash of that row's
// owner. `to` is the highest owner hash that the current batch covers.
//
// narrow lowers that limit and returns the new limit. Owners with higher hashes are deferred to the
// next batch. If all rows have the same owner, nothing can be deferred, and the limit is unchanged.
func (o *ownerReader) narrow(h, to uint64) uint64 {
	bottom, top := min(h, o.hashes[0]), max(h, o.hashes[0])
	if !o.singleOwner {
		bottom, top = min(h, slices.Min(o.hashes)), max(h, slices.Max(o.hashes))
	}
	if o.singleOwner = bottom == top; o.singleOwner {
		return to
	}
	to = bottom + (top-bottom)/4*3
	all, kept, tags := o.w.rows, 0, o.tags
	o.w.reset()
	o.tags = o.tags[:0]
	for i, h := range o.hashes {
		if o.mine[i] && o.tag != nil {
			if h <= to {
				o.tags = append(o.tags, tags[0])
			}
			tags = tags[1:]
		}
		if h <= to {
			// The rows are compacted within the same buffer. This is safe because they only move
			// towards its front.
			o.w.add(all[i])
			o.hashes[kept], o.mine[kept] = h, o.mine[i]
			kept++
		}
	}
	o.hashes, o.mine = o.hashes[:kept], o.mine[:kept]
	return to
}

// gathered computes the item history columns of the buffered rows, and returns those rows. It omits
// rows that were loaded only to build the histories. It modifies the buffer, so call o.fill before
// using the buffer again.
func (o *ownerReader) gathered() []schemas.Row {
	all := o.w.rows
	o.schema.Gather(all)
	if o.history != nil && o.part == "" { // a private job's only entity is the user
		o.history.FillAll(all)
	}
	kept := all[:0]
	for i, row := range all {
		if o.mine[i] {
			kept = append(kept, row)
		}
	}
	return kept
}

// ownerID returns a unique id for a value of the owner column. If the value is missing, the row is
// treated as having an owner of its own, identified by the row number.
func ownerID(value float64, number uint64) uint64 {
	switch {
	case math.IsNaN(value):
		return 0x7ff8<<48 | number
	case value == 0: // +0 and -0 have different bits, but identify the same owner.
		return 0
	}
	return math.Float64bits(value)
}

// mix is the finaliser of SplitMix64. It is a bijection, so two owners never share a hash.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
