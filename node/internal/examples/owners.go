package examples

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
)

// ownerReader reads rows so that all rows of an owner are in one window, in their order. Histories
// and clipping by user need that. A window has the owners whose hashes lie in a range, and costs a
// scan of the table. If all rows fit, there is one window.
type ownerReader struct {
	*rows
	w           *window
	singleOwner bool     // whether the window is known to be full with the rows of one owner
	offset      int      // of the owner in a row
	hashes      []uint64 // of the window's rows
	mine        []bool
	share       float64 // of the hashes that a window begins with

	// pick chooses owners; nil chooses all.
	pick func(owner uint64) bool
	// With cut, an owner keeps only the first rows, as many as a window holds. Without it, more rows
	// are an error.
	truncate bool

	seed, from uint64 // from is the first hash of the next window
	done       bool
}

// ownerRowBytes is what owners, gathering and holdings need beside each row.
const ownerRowBytes = 80

// histories returns the rows by the owners of their histories.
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
			if err := s.checkRows("histories by "+by+" and by "+c.By+" need all", all,
				"gather all histories by one column"); err != nil {
				return nil, err
			}
			maxRows = all
		}
	}
	return s.byOwner(place, maxRows, float64(all)), nil
}

// checkRows returns an error unless so many rows may be in memory, beyond the budget.
func (s *rows) checkRows(what string, n int, otherwise string) error {
	b, need := s.pool.budget, int64(n)*(s.rowBytes()+ownerRowBytes)
	if fits, _ := memory.Fits(need); fits && !b.Explicit {
		return nil
	}
	enough := programMemory + int64(float64(b.Memory-programMemory)*float64(2*need)/float64(s.maxBytes)) + mib
	return b.memoryError(fmt.Sprintf("%s %d rows at once", what, n), need, enough, otherwise)
}

// byOwner prepares windows of so many rows, for about expected rows in all.
func (s *rows) byOwner(place, maxRows int, expected float64) *ownerReader {
	o := &ownerReader{rows: s, w: newWindow(max(maxRows, 1), s.values), offset: place, share: 1}
	if expected > float64(maxRows) {
		o.share = targetFill * float64(maxRows) / expected
	}
	return o
}

// targetFill is how full a window should get. A fuller one loses a quarter of its owners.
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

// widen reads the window again with room for an owner of so many rows.
func (o *ownerReader) widen(n int) error {
	if err := o.checkRows("the history of one owner needs", n,
		"leave the owner empty in rows that are nobody's"); err != nil {
		return err
	}
	o.w = newWindow(n, o.values)
	return o.fill()
}

// narrow makes room in a full window, for a row with the hash h. It returns the new end of the
// range, which is the old one if all rows have one owner.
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
			o.w.add(all[i]) // it moves to the front, or stays
			o.hashes[kept], o.mine[kept] = h, o.mine[i]
			kept++
		}
	}
	o.hashes, o.mine = o.hashes[:kept], o.mine[:kept]
	return to
}

// gathered gathers the window's histories, and returns the rows that were asked for. The window is
// spent afterwards.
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

// ownerID tells owners apart. A row without one is an owner of its own, by its number.
func ownerID(value float64, number uint64) uint64 {
	switch {
	case math.IsNaN(value):
		return 0x7ff8<<48 | number
	case value == 0: // of either sign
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
