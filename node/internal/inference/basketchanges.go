package inference

import (
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// An index holds the rows of its snapshot, plus the rows that were posted while it lacked some
// other change. To reach a later snapshot, it applies the differences between their blocks, apart
// from those posted rows.

// postedRows counts how often each row was added, minus how often it was removed.
type postedRows map[string]postedRow

type postedRow struct {
	schema *schemas.Schema
	row    schemas.Row
	count  int
}

func (m postedRows) add(s *schemas.Schema, row schemas.Row, count int) {
	key := string(appendBits(nil, row))
	m[key] = postedRow{s, slices.Clone(row), m[key].count + count}
}

// take reports whether the index already has an addition (sign 1) or a removal (sign -1) of the row
// with the given key, and then forgets it.
func (m postedRows) take(key []byte, sign int) bool {
	r := m[string(key)]
	if r.count*sign <= 0 {
		return false
	}
	r.count -= sign
	m[string(key)] = r
	return true
}

func appendBits(b []byte, row schemas.Row) []byte {
	for _, x := range row {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(x))
	}
	return b
}

// applyPosted applies a write that the server has just made, and reports whether the index is then
// up to date. `before` is the table's revision before the write.
func (p *purchases) applyPosted(own *schemas.Schema, taken store.Taken, before uint64) bool {
	if p.snapshot == nil {
		return false
	}
	now, hidden := p.table.Snapshot(), p.table.Suspended(own)
	current := p.snapshot.Revision() == before && now.Revision() == before+1
	if current {
		p.hold(now)
	} else {
		now.Close()
	}
	apply := func(rows []schemas.Row, sign int) {
		for _, row := range rows {
			if !hidden(row) && p.change(own, row, sign) && !current {
				p.posted.add(own, row, sign)
			}
		}
	}
	apply(taken.Before, -1)
	apply(taken.After, 1)
	p.settle()
	return current
}

// changes holds the differences between an index and a later snapshot of its table.
type changes struct {
	index    *purchases
	from, to *store.Snapshot
	blocks   [][2]int // the number of each changed block in `from` and `to`, or -1 if it is absent
	posted   postedRows
}

// takeChanges compares the index with its table, to which the server must not be writing. The
// caller must apply the result. An index that is in use rejects changes that require new weights.
func (p *purchases) takeChanges(inUse bool) (c changes, _ error) {
	if p.table == nil {
		return c, nil
	}
	c = changes{index: p, from: p.snapshot, to: p.table.Snapshot(), posted: p.posted}
	if c.from.Revision() != c.to.Revision() {
		if err := c.from.Err(); err != nil {
			c.to.Close()
			return c, err
		}
		c.blocks = changedBlocks(c.from, c.to)
	}
	added := rowsIn(c.to) - rowsIn(c.from)
	for _, r := range c.posted {
		added -= r.count
	}
	// Replaced rows are not added, but take as long to apply. A block has up to 1,024 rows.
	large := added > 0 && p.Log.Len()+added > p.tunedOn*5/4 || len(c.blocks) > 8+p.tunedOn/2048
	if inUse && large || !sameExceptValues(c.from.Schema(), c.to.Schema(), anyColumn) {
		c.to.Close()
		return c, errReload
	}
	p.posted = postedRows{}
	return c, nil
}

func changedBlocks(from, to *store.Snapshot) (blocks [][2]int) {
	before := make(map[uint64]int, from.Blocks())
	for i := range from.Blocks() {
		before[from.Version(i).Place] = i
	}
	for i := range to.Blocks() {
		now := to.Version(i)
		if was, existed := before[now.Place]; !existed {
			blocks = append(blocks, [2]int{-1, i})
		} else if from.Version(was) != now {
			blocks = append(blocks, [2]int{was, i})
		}
		delete(before, now.Place)
	}
	for i := range from.Blocks() {
		if _, dropped := before[from.Version(i).Place]; dropped {
			blocks = append(blocks, [2]int{i, -1})
		}
	}
	return blocks
}

// apply changes the index, and holds mu for only a few rows at a time. After an error, the index
// must be loaded again.
func (c changes) apply(mu *sync.Mutex, pause func() error) (err error) {
	p := c.index
	if p == nil {
		return nil
	}
	var was, now store.Batch
	for i := 0; i < len(c.blocks) && err == nil; i++ {
		err = c.applyBlock(c.blocks[i], &was, &now, mu, pause)
	}
	mu.Lock()
	defer mu.Unlock()
	if err != nil {
		c.to.Close()
		p.close()
		p.snapshot = nil
		return err
	}
	for _, r := range c.posted { // the table has undone these since
		for ; r.count > 0; r.count-- {
			p.change(r.schema, r.row, -1)
		}
		for ; r.count < 0; r.count++ {
			p.change(r.schema, r.row, 1)
		}
	}
	if len(c.blocks) > 0 {
		p.settle()
	}
	p.hold(c.to)
	return nil
}

func (c changes) applyBlock(
	block [2]int, was, now *store.Batch, mu *sync.Mutex, pause func() error,
) error {
	const step = 16
	oldRows, err := readBlock(c.from, block[0], was)
	if err != nil {
		return err
	}
	newRows, err := readBlock(c.to, block[1], now)
	if err != nil {
		return err
	}
	var key []byte
	change := func(sn *store.Snapshot, row schemas.Row, sign int) {
		if key = appendBits(key[:0], row); !c.posted.take(key, sign) {
			c.index.change(sn.Schema(), row, sign)
		}
	}
	sameBits := func(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }
	for first := 0; first < max(oldRows, newRows) && err == nil; first += step {
		mu.Lock()
		for i := first; i < first+step; i++ {
			if i < min(oldRows, newRows) && slices.EqualFunc(was.Row(i), now.Row(i), sameBits) {
				continue
			}
			if i < oldRows {
				change(c.from, was.Row(i), -1)
			}
			if i < newRows {
				change(c.to, now.Row(i), 1)
			}
		}
		if c.index.Log.WorthSettling() {
			c.index.settle()
		}
		mu.Unlock()
		err = pause()
	}
	return err
}

// readBlock reads a block and returns its number of rows. Block -1 is empty.
func readBlock(sn *store.Snapshot, block int, into *store.Batch) (rows int, err error) {
	if block < 0 {
		return 0, nil
	}
	err = sn.ReadWithWaiting(block, into)
	return into.Len(), err
}

func anyColumn(*schemas.Column) bool { return true }

// sameExceptValues reports whether two schemas differ at most in the categories and ranges of the
// selected columns. Either schema may be nil.
func sameExceptValues(a, b *schemas.Schema, selected func(*schemas.Column) bool) bool {
	if a == b || a == nil || b == nil {
		return a == b
	}
	outline := func(s schemas.Schema) schemas.Schema {
		s.Columns = slices.Clone(s.Columns)
		for i := range s.Columns {
			if c := &s.Columns[i]; selected(c) {
				c.Categories, c.Min, c.Max = nil, 0, 0
			}
		}
		return s
	}
	return reflect.DeepEqual(outline(*a), outline(*b))
}
