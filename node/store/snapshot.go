package store

import (
	"context"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectorcache"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// Snapshot is a read-only view of a store's rows at one point in time, as a list of blocks. It is
// not affected by rows that are added or replaced later. If rows are erased, deleted or expire, the
// snapshot becomes invalid and its reads fail with ErrErased. It reads each block in a separate
// transaction, so it can stay open for hours. It is safe for concurrent use.
//
// Its rows conform to Snapshot.Schema. Unlike Store.Rows, it returns history columns as stored,
// without rebuilding them from earlier rows.
type Snapshot struct {
	base   *engine.Snapshot
	table  *table.Table
	totals *totalsView // nil unless the snapshot is from WithTotals
}

// Snapshot returns a snapshot of the store's current rows, without reading from disk. The caller
// must close it; until then, the disk space of replaced rows is not reclaimed.
func (s *Store) Snapshot() *Snapshot { return &Snapshot{s.table.Snapshot(), s.table, nil} }

// Close releases the snapshot. It is idempotent.
func (sn *Snapshot) Close() { sn.base.Close() }

// Err returns ErrErased if rows have been erased, have been deleted or have expired since the
// snapshot was taken. It returns a different error if the store has been closed, and nil otherwise.
// Closing the snapshot does not affect the result.
func (sn *Snapshot) Err() error { return sn.base.Err() }

// Erased reports whether rows have been erased or deleted since the snapshot was taken, or the
// store has been closed or dropped. Unlike Err, it ignores expiry.
func (sn *Snapshot) Erased() bool { return sn.base.Erased() }

// AfterErase arranges to call f in its own goroutine as soon as sn.Err returns an error, even if
// the snapshot has been closed. Callers that keep copies of rows should discard them in f. The
// returned function cancels the call, as in context.AfterFunc.
func (sn *Snapshot) AfterErase(f func()) (stop func() bool) { return sn.base.AfterErase(f) }

// Box returns an encryption key for data that is derived from the snapshot's rows and stored
// outside the store. The key is destroyed as soon as any row is destroyed or the table is dropped.
// Each value of `purpose` gives a different key.
func (sn *Snapshot) Box(purpose string) (box *seal.Box, err error) { return sn.base.Box(purpose) }

// Now returns the current time of the clock that sets Meta.Arrived.
func (sn *Snapshot) Now() time.Time { return sn.table.Now() }

// Schema returns the schema of the rows, or nil if the store had no schema. Callers must not modify
// it.
func (sn *Snapshot) Schema() *schemas.Schema {
	if sn.totals != nil {
		return sn.totals.Schema()
	}
	return sn.base.State().Schema
}

// Revision returns the value that Store.Revision had when the snapshot was taken.
func (sn *Snapshot) Revision() uint64 {
	if sn.totals != nil {
		return sn.totals.revision
	}
	return sn.base.State().Revision
}

// Count returns the number of rows in a split.
func (sn *Snapshot) Count(part Part) int {
	if sn.totals != nil {
		return sn.totals.count(part)
	}
	return sn.base.State().Count(part)
}

// Blocks returns the number of blocks. Reading them in order yields the rows in the same order as
// Store.Rows.
func (sn *Snapshot) Blocks() int {
	if sn.totals != nil {
		return len(sn.totals.Blocks())
	}
	return len(sn.base.State().Blocks)
}

// Version returns the version of block i.
func (sn *Snapshot) Version(i int) BlockVersion {
	if sn.totals != nil {
		return engine.DerivedVersion(sn.totals.Blocks()[i].Place, sn.totals.revision)
	}
	return sn.block(i).Version()
}

// CountIn returns the number of rows of block i that are in a split.
func (sn *Snapshot) CountIn(i int, part Part) int {
	if sn.totals != nil {
		return sn.totals.countIn(i, part)
	}
	return sn.block(i).CountIn(part)
}

// IsFeedback reports whether block i holds rows that were created from the reported outcomes of
// predictions (see FeedbackID). It is cheap enough to call for every row.
func (sn *Snapshot) IsFeedback(i int) bool { return sn.totals == nil && sn.base.State().IsFeedback(i) }

// Read reads the rows of block i, from all splits. A block has between 0 and 1,024 rows. Like Count,
// CountIn and Scan, it omits the rows that wait for their outcome; see Meta.Waiting.
func (sn *Snapshot) Read(i int, into *Batch) error {
	if sn.totals != nil {
		return sn.ReadWithWaiting(i, into)
	}
	return sn.base.Read(i, into)
}

// ReadWithWaiting is like Read, but includes the rows that wait for their outcome.
func (sn *Snapshot) ReadWithWaiting(i int, into *Batch) error {
	if sn.totals != nil {
		sn.totals.read(i, into)
		return sn.Err()
	}
	return sn.base.ReadWithWaiting(i, into)
}

// Waiting returns the number of rows that wait for their outcome.
func (sn *Snapshot) Waiting() int { return sn.base.State().Waiting() }

// Straddling returns a test for the validation rows that must not be evaluated, because their group
// also has training rows. The test takes a block, and the index of a row that ReadWithWaiting
// returns. It is nil if there are no such rows.
func (sn *Snapshot) Straddling() (func(block, row int) bool, error) {
	if sn.totals != nil {
		return nil, nil
	}
	rows, err := sn.table.Straddling(sn.base)
	if len(rows) == 0 {
		return nil, err
	}
	return rows.Has, nil
}

// Scan calls the given function for every row, in order, and stops at the first error. The row and
// its metadata are valid only during that call.
func (sn *Snapshot) Scan(each func(row schemas.Row, m *Meta) error) error {
	return engine.ScanBlocks(sn.Blocks(), sn.Read, each)
}

// CheckStableSplit returns ErrUnstableSplit if differentially private jobs cannot use the table.
func (sn *Snapshot) CheckStableSplit() error { return table.CheckStableSplit(sn.base.State()) }

// TrainsPrivately reports whether a differentially private job trains on block i. Even if the
// result is true, the job skips the block's test rows.
func (sn *Snapshot) TrainsPrivately(i int) bool {
	return sn.totals == nil && table.TrainsPrivately(sn.base.State(), sn.block(i))
}

// Unencoded returns the indexes of the blocks whose cached text vectors are missing or outdated for
// the given encoding. It also returns the progress of that encoding, counted in rows.
func (sn *Snapshot) Unencoded(e vectorcache.Encoding) (blocks []int, p vectorcache.Progress) {
	return table.Unencoded(sn.base.State(), e)
}

// Vectors returns the text vectors that the store currently caches for block i, including those
// saved after the snapshot was taken. Damaged vectors are omitted. The `whole` result is true if
// the block's cache is up to date, so that no vectors need to be saved.
func (sn *Snapshot) Vectors(i int, e vectorcache.Encoding) (_ vectorcache.Block, whole bool) {
	return sn.table.Vectors(sn.block(i), e)
}

// SaveVectors adds text vectors to the cache for block i. It stores only vectors whose texts are
// still in the block. It stores nothing unless the table uses the given encoding.
func (sn *Snapshot) SaveVectors(
	ctx context.Context, i int, e vectorcache.Encoding, more vectorcache.Block,
) error {
	return sn.table.SaveVectors(ctx, sn.block(i).Place, e, more)
}

func (sn *Snapshot) block(i int) *engine.Block { return sn.base.State().InOrder()[i] }
