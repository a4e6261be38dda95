package examples

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
)

// ownerReader reads rows in windows, which are batches that fit in memory. All rows of one row
// owner are in the same window, in their stored order. Item histories and per-user clipping require
// this. Each window contains the owners whose hashes lie in one range, and costs a full table scan.
// If all rows fit in memory, there is a single window.
type ownerReader struct {
	*rows
	w           *window
	singleOwner bool     // the window is known to be filled by a single owner's rows
	offset      int      // offset of the owner column in a row
	hashes      []uint64 // owner hash of each row in the window
	mine        []bool
	share       float64 // fraction of the hash space that a new window covers

	// pick selects the owners to read. If it is nil, all owners are read.
	pick func(owner uint64) bool
	// truncate drops those rows of an owner that do not fit in one window. If it is false, the
	// window is enlarged instead, or reading fails if there is not enough memory.
	truncate bool

	seed, from uint64 // from is the first hash of the next window
	done       bool
}

// ownerRowBytes is the per-row memory overhead for owner hashes, gathered histories and
// schemas.Holdings.
const ownerRowBytes = 80

// histories returns a reader that groups the rows by the owner column of the schema's histories.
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

// checkRows is called for n rows that exceed the usual memory limit for rows. It allows them to be
// loaded at once if the node owner has set no memory budget and the machine has enough memory.
// Otherwise it returns an error.
func (s *rows) checkRows(what string, n int, otherwise string) error {
	b, need := s.pool.budget, int64(n)*(s.rowBytes()+ownerRowBytes)
	if fits, _ := memory.Fits(need); fits && !b.Explicit {
		return nil
	}
	enough := programMemory + int64(float64(b.Memory-programMemory)*float64(2*need)/float64(s.maxBytes)) + mib
	return b.memoryError(fmt.Sprintf("%s %d rows at once", what, n), need, enough, otherwise)
}

// byOwner returns an ownerReader whose windows hold up to maxRows rows. place is the offset of the
// owner column, and expected is the estimated total number of rows.
func (s *rows) byOwner(place, maxRows int, expected float64) *ownerReader {
	o := &ownerReader{rows: s, w: newWindow(max(maxRows, 1), s.values), offset: place, share: 1}
	if expected > float64(maxRows) {
		o.share = targetFill * float64(maxRows) / expected
	}
	return o
}

// targetFill is the fraction of a window's capacity that the reader aims to fill. If a window
// overflows, a quarter of its owners are deferred to the next window.
const targetFill = .9

// begin starts a pass. The seed decides which owners share a window.
func (o *ownerReader) begin(seed uint64) { o.seed, o.from, o.done = seed, 0, false }

// fill reads the next window.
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

// widen reads the window again, enlarged to hold an owner with n rows.
func (o *ownerReader) widen(n int) error {
	if err := o.checkRows("the history of one customer requires loading", n,
		"leave the owner column empty in rows that belong to no customer"); err != nil {
		return err
	}
	o.w = newWindow(n, o.values)
	return o.fill()
}

// narrow shrinks the hash range of a full window, to make space for a row with hash h. It returns
// the new end of the range. The end is unchanged if all rows have the same owner.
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
			o.w.add(all[i]) // safe in place: rows only move towards the front
			o.hashes[kept], o.mine[kept] = h, o.mine[i]
			kept++
		}
	}
	o.hashes, o.mine = o.hashes[:kept], o.mine[:kept]
	return to
}

// gathered fills in the histories of the window's rows and returns the selected rows. The window
// must be refilled before it is used again.
func (o *ownerReader) gathered() []schemas.Row {
	all := o.w.rows
	o.schema.Gather(all)
	kept := all[:0]
	for i, row := range all {
		if o.mine[i] {
			kept = append(kept, row)
		}
	}
	return kept
}

// ownerID returns a unique id for an owner value. A row without an owner is treated as its own
// owner, identified by its row number.
func ownerID(value float64, number uint64) uint64 {
	switch {
	case math.IsNaN(value):
		return 0x7ff8<<48 | number
	case value == 0: // +0 or -0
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
