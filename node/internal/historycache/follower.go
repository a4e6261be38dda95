package historycache

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// follower keeps an index equal to a table's rows.
type follower struct {
	cache   *Cache
	table   *store.Store
	updated time.Time
	bytes   atomic.Int64

	mu     sync.Mutex // guards the fields below
	index  *history.Index
	summed *summed // takes the place of the index for a job with totals
	// snapshot has the indexed rows. It stays open, so that replaced rows can be read and removed.
	snapshot *store.Snapshot
	unwatch  func() bool
	old, new store.Batch
	// err is why the table was unreadable at the revision `failed`. Requests must not each retry.
	err    error
	failed uint64
}

// update brings the index up to date. It starts again if rows are erased meanwhile.
func (f *follower) update(job *schemas.Schema) error {
	for {
		switch {
		case f.err != nil && f.failed == f.table.Revision():
			return f.err
		case f.snapshot == nil || f.snapshot.Err() != nil:
			f.discard()
			f.index = history.NewIndex(job)
		case f.snapshot.Revision() == f.table.Revision():
			return nil
		}
		next := f.table.Snapshot()
		err := f.apply(next)
		if err == nil {
			f.hold(next)
			return nil
		}
		next.Close()
		f.discard()
		if !errors.Is(err, store.ErrErased) {
			f.err, f.failed = err, next.Revision()
			return err
		}
	}
}

// apply changes the index from the rows of f.snapshot, which may be nil, to those of `next`.
func (f *follower) apply(next *store.Snapshot) error {
	before, maxBytes := map[uint64]int{}, f.cache.share(f, next.Now())
	unchanged := func(was, now int) bool { return f.snapshot.Version(was) == next.Version(now) }
	first := 0 // the first block that differs
	for block := 0; f.snapshot != nil && block < f.snapshot.Blocks(); block++ {
		if block == first && block < next.Blocks() && unchanged(block, block) {
			first++
		} else {
			before[f.snapshot.Version(block).Place] = block
		}
	}
	for block := first; block < next.Blocks(); block++ {
		place := next.Version(block).Place
		was, existed := before[place]
		delete(before, place)
		if !existed {
			was = -1
		} else if unchanged(was, block) {
			continue
		}
		if err := f.replace(was, next, block); err != nil {
			return err
		}
		f.index.Shrink(maxBytes)
	}
	for _, was := range before {
		if err := f.replace(was, next, -1); err != nil {
			return err
		}
	}
	f.index.Settle()
	f.bytes.Store(f.index.Bytes())
	return nil
}

// replace exchanges the rows of a block of f.snapshot for those of a block of `next`.
func (f *follower) replace(was int, next *store.Snapshot, block int) error {
	oldRows, err := read(f.snapshot, was, &f.old)
	if err != nil {
		return err
	}
	newRows, err := read(next, block, &f.new)
	if err != nil {
		return err
	}
	for i := range max(oldRows, newRows) {
		if i < min(oldRows, newRows) && f.old.Meta[i].Waiting == f.new.Meta[i].Waiting &&
			slices.EqualFunc(f.old.Row(i), f.new.Row(i), sameBits) {
			continue
		}
		if i < oldRows {
			f.index.Remove(f.snapshot.Schema(), f.old.Row(i), !f.old.Meta[i].Waiting)
		}
		if i < newRows {
			f.index.Add(next.Schema(), f.new.Row(i), !f.new.Meta[i].Waiting)
		}
	}
	return nil
}

// read reads a block and returns its number of rows. Block -1 is empty.
func read(sn *store.Snapshot, block int, into *store.Batch) (rows int, err error) {
	if block < 0 {
		return 0, nil
	}
	err = sn.ReadWithWaiting(block, into)
	return into.Len(), err
}

func sameBits(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }

// hold makes sn the indexed snapshot, and discards the index when its rows are erased.
func (f *follower) hold(sn *store.Snapshot) {
	f.release()
	f.snapshot = sn
	f.unwatch = sn.AfterErase(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.snapshot == sn {
			f.discard()
		}
	})
}

func (f *follower) release() {
	if f.snapshot != nil {
		f.unwatch()
		f.snapshot.Close()
		f.snapshot = nil
	}
}

func (f *follower) discard() {
	f.release()
	f.index, f.summed, f.old, f.new = nil, nil, store.Batch{}, store.Batch{}
	f.bytes.Store(0)
}
