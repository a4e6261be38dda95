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

// ErrErased says that a Snapshot has ended because rows were destroyed or hidden. The reader takes
// a new one and starts again.
var ErrErased = errors.New("rows were deleted in the meantime")

// Snapshot keeps the blocks of a State readable until it is closed. It reads each block in a bbolt
// transaction of its own, so it can stay open for hours. It is safe for concurrent use.
type Snapshot struct {
	db       *DB
	state    *State
	epoch    epoch
	lasting  bool // it can be read after its epoch
	closed   atomic.Bool
	erasures uint64 // the store's at that moment
}

// epoch is the time from one erasure to the next, or until the store is closed.
type epoch struct {
	ended context.Context
	end   context.CancelCauseFunc
}

func newEpoch() (e epoch) {
	e.ended, e.end = context.WithCancelCause(context.Background())
	return e
}

// endEpoch ends the snapshots, and releases their blobs. The caller holds pins.
func (db *DB) endEpoch(why error) {
	db.epoch.end(why)
	maps.DeleteFunc(db.snapshots, func(sn *Snapshot, _ struct{}) bool { return !sn.lasting })
}

// Snapshot returns the current rows. Destroying or hiding rows ends it with ErrErased.
func (db *DB) Snapshot() *Snapshot { return db.snapshot(false) }

// Pin is Snapshot for a short read, which goes on even if rows are destroyed or hidden meanwhile.
func (db *DB) Pin() *Snapshot { return db.snapshot(true) }

func (db *DB) snapshot(lasting bool) *Snapshot {
	db.pins.Lock()
	defer db.pins.Unlock()
	sn := &Snapshot{db: db, state: db.state.Load(), epoch: db.epoch, lasting: lasting,
		erasures: db.erasures.Load()}
	db.snapshots[sn] = struct{}{}
	return sn
}

// Close ends the snapshot. Further calls do nothing.
func (sn *Snapshot) Close() {
	sn.db.pins.Lock()
	defer sn.db.pins.Unlock()
	sn.closed.Store(true)
	delete(sn.db.snapshots, sn)
}

// Err returns ErrErased once rows were destroyed or hidden, or another error once the DB is closed.
func (sn *Snapshot) Err() error { return context.Cause(sn.epoch.ended) }

// Erased reports whether an erasure was committed since the snapshot, or the DB was closed.
func (sn *Snapshot) Erased() bool { return sn.db.erasures.Load() != sn.erasures }

// AfterErase is context.AfterFunc for the moment at which Err stops being nil.
func (sn *Snapshot) AfterErase(f func()) (stop func() bool) {
	return context.AfterFunc(sn.epoch.ended, f)
}

// Box derives a key from the wrapping key, so the next destruction destroys it too.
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

// State returns the contents at the time of the snapshot.
func (sn *Snapshot) State() *State { return sn.state }

// Read reads the visible rows of block i of State.InOrder.
func (sn *Snapshot) Read(i int, into *Batch) error {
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

// Scan calls each for every visible row, in order, until it returns an error.
func (sn *Snapshot) Scan(each func(row schemas.Row, m *Meta) error) error {
	var rows Batch
	for i := range sn.state.Blocks {
		if err := sn.Read(i, &rows); err != nil {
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

// ReadBlock reads a block with its hidden rows.
func (sn *Snapshot) ReadBlock(b *Block, into *Rows) error {
	return sn.readFrom(sn.readBlob, sn.state.Shape, b, &into.Batch)
}

// blobReader appends the plaintext of a blob to dst.
type blobReader func(dst []byte, b blob) ([]byte, error)

func (sn *Snapshot) readBlob(dst []byte, b blob) ([]byte, error) {
	plain, err := sn.db.readBlob(dst, b)
	switch { // checked last: the blob may have gone during the read
	case !sn.lasting && sn.Err() != nil:
		return nil, sn.Err()
	case sn.closed.Load():
		return nil, errors.New("the snapshot is closed")
	}
	return plain, err
}

// readFrom reads a block into rows of a shape, and remembers if it is damaged.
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
		err = errors.New("the data do not fit the schema")
	}
	sn.db.damage.set(b, true)
	return &blockError{b.ImportID, sn.state.firstRow(b), b.Len(), err}
}

// decode turns the plaintext in a batch into its rows.
func (sn *Snapshot) decode(sh *Shape, b *Block, into *Batch) (err error) {
	var w *widening
	if b.ShapeID != sh.ID {
		if w = &into.widening; w.from != b.ShapeID || w.to != sh.ID {
			older := sn.state.value(shapeName(b.ShapeID))
			if older == nil {
				return errors.New("unknown shape")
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
		return fmt.Errorf("%d rows, want %d", into.Len(), b.Len())
	}
	return applyMarks(b.marks, into.Meta)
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

// Omit takes damaged blocks out of a snapshot that nobody else reads. Their rows count as lost.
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
