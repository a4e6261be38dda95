package store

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

// Snapshot is the rows of a store at one moment, as a list of blocks. Rows that are added or
// replaced later do not change it; destroying or hiding rows ends it with ErrErased. It reads each
// block in a transaction of its own, so it can stay open for hours. It is safe for concurrent use.
//
// Its rows are in terms of Schema, and their histories are not gathered.
type Snapshot struct {
	db       *Store
	state    *State
	epoch    epoch
	lasting  bool // it can be read after its era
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
func (db *Store) endEpoch(why error) {
	db.epoch.end(why)
	maps.DeleteFunc(db.snapshots, func(sn *Snapshot, _ struct{}) bool { return !sn.lasting })
}

// Snapshot returns the store's present rows. It reads nothing. The caller must close it: until
// then, replaced rows keep their disk space.
func (db *Store) Snapshot() *Snapshot { return db.snapshot(false) }

func (db *Store) snapshot(lasting bool) *Snapshot {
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

// Err returns ErrErased once rows were destroyed or hidden after the snapshot was taken, and
// another error once the store is closed. Close does not affect it.
func (sn *Snapshot) Err() error { return context.Cause(sn.epoch.ended) }

// Erased is like Err, but expiry does not count: it reports whether rows were erased or deleted
// after the snapshot was taken, or the store was closed or dropped.
func (sn *Snapshot) Erased() bool { return sn.db.erasures.Load() != sn.erasures }

// AfterErase calls f in a goroutine of its own as soon as Err is not nil, also after Close. Whoever
// keeps copies of rows drops them then. stop is that of context.AfterFunc.
func (sn *Snapshot) AfterErase(f func()) (stop func() bool) {
	return context.AfterFunc(sn.epoch.ended, f)
}

// Box returns a key for what is derived from the snapshot's rows and kept outside the store. The
// key goes with the first row that is destroyed, and with the table. purpose tells such keys apart.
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

// Schema returns the schema of the rows, nil if the store had none. Callers must not change it.
func (sn *Snapshot) Schema() *schemas.Schema { return sn.state.Schema }

// Read reads the rows of block i, of all parts. There are at most 1,024, and there may be none.
func (sn *Snapshot) Read(i int, into *Batch) error {
	b := sn.state.InOrder()[i]
	if b.Visible() == 0 {
		into.resize(0, sn.state.Shape.Width())
		return nil
	}
	if err := sn.ReadBlock(b, into); err != nil {
		return err
	}
	if b.hidden > 0 {
		into.deleteFunc(func(i int) bool { return into.Meta[i].Hidden != 0 })
	}
	return nil
}

// Scan calls each for every row, in order, until it returns an error. Both arguments are valid only
// during the call.
func (sn *Snapshot) Scan(each func(row schemas.Row, m *Meta) error) error {
	var rows Batch
	for i := range sn.Blocks() {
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
func (sn *Snapshot) ReadBlock(b *Block, into *Batch) error {
	return sn.readFrom(sn.readBlob, sn.state.Shape, b, into)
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
	return &BlockError{b.ImportID, sn.state.firstRow(b), b.Len(), err}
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
	var rows Batch
	for _, b := range sn.state.InOrder() {
		err := cmp.Or(ctx.Err(), sn.ReadBlock(b, &rows))
		if errors.As(err, new(*BlockError)) {
			damaged = append(damaged, b)
		} else if err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// skipDamaged takes the damaged blocks out of a snapshot that nobody else reads.
func (sn *Snapshot) skipDamaged(ctx context.Context) ([]Loss, error) {
	damaged, err := sn.DamagedBlocks(ctx)
	if err != nil || len(damaged) == 0 {
		return nil, err
	}
	st, r := sn.state, Repair{Table: sn.Schema().Name}
	sound := &State{version: st.version, Schema: st.Schema, Shape: st.Shape, values: st.values,
		Blocks: slices.DeleteFunc(slices.Clone(st.Blocks),
			func(b *Block) bool { return slices.Contains(damaged, b) })}
	for _, old := range st.Imports {
		own := *old
		for _, b := range damaged {
			if b.ImportID == own.ID {
				own.addRows(b, -1)
				own.Lost += b.Len()
				r.noteLost(old, b.Len())
			}
		}
		sound.Imports = append(sound.Imports, &own)
	}
	sn.db.pins.Lock()
	defer sn.db.pins.Unlock()
	sn.state = sound
	return r.Lost, nil
}
