package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"choir.example/internal/data/schemas"
	"choir.example/privacy/seal"
)

// ErrErased is returned by a Snapshot that has been invalidated because rows were destroyed or
// hidden. The reader should take a new snapshot and start again.
var ErrErased = errors.New("rows were deleted while they were being read")

// Snapshot is a read-only view of a State, whose blocks stay readable until it is closed. It reads
// each block in a separate bbolt transaction, so it can stay open for hours. It is safe for
// concurrent use.
type Snapshot struct {
	db    *DB
	state *State
	epoch epoch
	// lasting is true for a snapshot from DB.Pin, which stays readable even after rows are
	// destroyed or hidden.
	lasting  bool
	closed   atomic.Bool
	erasures uint64 // the DB's count of erasures when the snapshot was taken
}

// epoch is a period in which snapshots stay valid. It ends when rows are destroyed or hidden, or
// when the store is closed.
type epoch struct {
	ended context.Context
	end   context.CancelCauseFunc
}

func newEpoch() (e epoch) {
	e.ended, e.end = context.WithCancelCause(context.Background())
	return e
}

// endEpoch invalidates the open snapshots, so that their reads fail with the given error and their
// blobs can be deleted. Snapshots from Pin are exempt. The caller must hold db.pins.
func (db *DB) endEpoch(why error) {
	db.epoch.end(why)
	maps.DeleteFunc(db.snapshots, func(sn *Snapshot, _ struct{}) bool { return !sn.lasting })
}

// Snapshot returns a snapshot of the current state. If rows are later destroyed or hidden, its
// reads fail with ErrErased.
func (db *DB) Snapshot() *Snapshot { return db.snapshot(false) }

// Pin is like Snapshot, but the result stays readable even if rows are destroyed or hidden. Use it
// only for short reads.
func (db *DB) Pin() *Snapshot { return db.snapshot(true) }

func (db *DB) snapshot(lasting bool) *Snapshot {
	db.pins.Lock()
	defer db.pins.Unlock()
	sn := &Snapshot{db: db, state: db.state.Load(), epoch: db.epoch, lasting: lasting,
		erasures: db.erasures.Load()}
	db.snapshots[sn] = struct{}{}
	return sn
}

// Close releases the snapshot. It is idempotent.
func (sn *Snapshot) Close() {
	sn.db.pins.Lock()
	defer sn.db.pins.Unlock()
	sn.closed.Store(true)
	delete(sn.db.snapshots, sn)
}

// Err returns ErrErased if rows have been destroyed or hidden since the snapshot was taken, a
// different error if the DB has been closed, and nil otherwise.
func (sn *Snapshot) Err() error { return context.Cause(sn.epoch.ended) }

// Erased reports whether an erasure has been committed, or the DB has been closed, since the
// snapshot was taken.
func (sn *Snapshot) Erased() bool { return sn.db.erasures.Load() != sn.erasures }

// AfterErase arranges to call f when rows are destroyed or hidden, or the DB is closed. It works
// like context.AfterFunc.
func (sn *Snapshot) AfterErase(f func()) (stop func() bool) {
	return context.AfterFunc(sn.epoch.ended, f)
}

// Box returns an encryption key for the given purpose. The key is derived from the table's wrapping
// key. Destroying rows replaces the wrapping key, so keys derived before then can no longer be
// obtained.
func (sn *Snapshot) Box(purpose string) (box *seal.Box, err error) {
	err = sn.db.exclusively(func() (err error) {
		box, err = sn.db.keys.open(sn.state.key.String())
		return err
	})
	if box == nil {
		return nil, cmp.Or(err, ErrErased)
	}
	return box.Sub("derived " + purpose), err
}

// State returns the state of the table when the snapshot was taken.
func (sn *Snapshot) State() *State { return sn.state }

// Read reads the visible rows of the block at index i in State.InOrder. It omits the rows that wait
// for their outcome.
func (sn *Snapshot) Read(i int, into *Batch) error {
	err := sn.ReadWithWaiting(i, into)
	if err == nil && sn.state.InOrder()[i].waiting > 0 {
		into.deleteFunc(func(i int) bool { return into.Meta[i].Waiting })
	}
	return err
}

// ReadWithWaiting is like Read, but includes the rows that wait for their outcome.
func (sn *Snapshot) ReadWithWaiting(i int, into *Batch) error {
	b := sn.state.InOrder()[i]
	if b.Visible() == 0 {
		into.resize(0, sn.state.Shape.Width())
		return nil
	}
	if err := sn.readFrom(sn.readBlob, sn.state.Shape, b, into); err != nil {
		return err
	}
	if b.hidden > 0 {
		into.deleteFunc(func(i int) bool { return into.Meta[i].Hidden != 0 })
	}
	return nil
}

// Scan calls the given function for every row that Read returns, in order, and stops at the first
// error.
func (sn *Snapshot) Scan(each func(row schemas.Row, m *Meta) error) error {
	return ScanBlocks(len(sn.state.Blocks), sn.Read, each)
}

// ScanWithWaiting is like Scan, but includes the rows that wait for their outcome.
func (sn *Snapshot) ScanWithWaiting(each func(row schemas.Row, m *Meta) error) error {
	return ScanBlocks(len(sn.state.Blocks), sn.ReadWithWaiting, each)
}

// ScanBlocks calls `each` for every row of n blocks.
func ScanBlocks(n int, read func(int, *Batch) error, each func(schemas.Row, *Meta) error) error {
	var rows Batch
	for i := range n {
		if err := read(i, &rows); err != nil {
			return err
		}
		for k := range rows.Meta {
			if err := each(rows.Row(k), &rows.Meta[k]); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReadBlock reads all rows of b, including hidden rows.
func (sn *Snapshot) ReadBlock(b *Block, into *Rows) error {
	return sn.readFrom(sn.readBlob, sn.state.Shape, b, &into.Batch)
}

// blobReader appends the plaintext of a blob to dst.
type blobReader func(dst []byte, b blob) ([]byte, error)

func (sn *Snapshot) readBlob(dst []byte, b blob) ([]byte, error) {
	plain, err := sn.db.readBlob(dst, b)
	// Check that the snapshot is valid after the read, not before it. The snapshot may have been
	// invalidated and the blob deleted during the read.
	switch {
	case !sn.lasting && sn.Err() != nil:
		return nil, sn.Err()
	case sn.closed.Load():
		return nil, errors.New("the snapshot is closed")
	}
	return plain, err
}

// readFrom reads block b and decodes its rows, using sh as the row layout. If the block is damaged,
// readFrom marks it as damaged in the DB.
func (sn *Snapshot) readFrom(from blobReader, sh *Shape, b *Block, into *Batch) error {
	plain, err := from(into.plain[:0], b.body)
	if err != nil && !isCorrupt(err) {
		return err
	}
	if err == nil {
		into.plain, into.place, into.blob = plain, b.Place, b.body.id
		if sn.decode(sh, b, into) == nil {
			return nil
		}
		err = errors.New("the stored rows do not match the schema")
	}
	sn.db.damage.set(b, true)
	return &blockError{b.ImportID, sn.state.firstRow(b), b.Len(), err}
}

// decode decodes the block's plaintext (into.plain) as rows in the row layout sh.
func (sn *Snapshot) decode(sh *Shape, b *Block, into *Batch) (err error) {
	var w *widening
	if b.ShapeID != sh.ID {
		if w = &into.widening; w.from != b.ShapeID || w.to != sh.ID {
			older := sn.state.value(shapeName(b.ShapeID))
			if older == nil {
				return errors.New("unknown row layout")
			}
			if *w, err = sh.widen(b.ShapeID, older.inline); err != nil {
				*w = widening{}
				return err
			}
		}
	}
	if err := into.decode(into.plain, sh.Width(), w); err != nil {
		return err
	}
	if into.Len() != b.Len() {
		return fmt.Errorf("the block has %d rows; expected %d", into.Len(), b.Len())
	}
	return cmp.Or(applyMarks(b.marks, into.Meta), applyOrigins(b.origins, into.Meta))
}

// DamagedBlocks reads all blocks, and returns those that are damaged.
func (sn *Snapshot) DamagedBlocks(ctx context.Context) (damaged []*Block, err error) {
	var rows Rows
	for _, b := range sn.state.InOrder() {
		err := cmp.Or(ctx.Err(), sn.ReadBlock(b, &rows))
		if IsBlockError(err) {
			damaged = append(damaged, b)
		} else if err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// Omit removes the given damaged blocks from this snapshot's view of the table, and adds their rows
// to each import's Lost count. The stored table is not changed. The snapshot must not be in
// concurrent use.
func (sn *Snapshot) Omit(damaged []*Block) {
	st := sn.state
	sound := &State{version: st.version, Schema: st.Schema, Shape: st.Shape, values: st.values,
		Blocks: slices.DeleteFunc(slices.Clone(st.Blocks),
			func(b *Block) bool { return slices.Contains(damaged, b) })}
	for _, old := range st.Imports {
		own := *old
		for _, b := range damaged {
			if b.ImportID == own.ID {
				own.addRows(b, -1)
				own.Lost += b.Len()
			}
		}
		sound.Imports = append(sound.Imports, &own)
	}
	sn.db.pins.Lock()
	defer sn.db.pins.Unlock()
	sn.state = sound
}
