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
	s        *Store
	state    *state
	era      era
	lasting  bool // it can be read after its era
	closed   atomic.Bool
	erasures uint64 // the store's at that moment
}

// era is the time from one erasure to the next, or until the store is closed.
type era struct {
	over context.Context
	end  context.CancelCauseFunc
}

func newEra() (e era) {
	e.over, e.end = context.WithCancelCause(context.Background())
	return e
}

// endEra ends the snapshots, and releases their blobs. The caller holds pins.
func (s *Store) endEra(why error) {
	s.era.end(why)
	maps.DeleteFunc(s.snapshots, func(sn *Snapshot, _ struct{}) bool { return !sn.lasting })
}

// Snapshot returns the store's present rows. It reads nothing. The caller must close it: until
// then, replaced rows keep their disk space.
func (s *Store) Snapshot() *Snapshot { return s.snapshot(false) }

func (s *Store) snapshot(lasting bool) *Snapshot {
	s.pins.Lock()
	defer s.pins.Unlock()
	sn := &Snapshot{s: s, state: s.state.Load(), era: s.era, lasting: lasting,
		erasures: s.erasures.Load()}
	s.snapshots[sn] = struct{}{}
	return sn
}

// Close ends the snapshot. Further calls do nothing.
func (sn *Snapshot) Close() {
	sn.s.pins.Lock()
	defer sn.s.pins.Unlock()
	sn.closed.Store(true)
	delete(sn.s.snapshots, sn)
}

// Err returns ErrErased once rows were destroyed or hidden after the snapshot was taken, and
// another error once the store is closed. Close does not affect it.
func (sn *Snapshot) Err() error { return context.Cause(sn.era.over) }

// Erased is like Err, but expiry does not count: it reports whether rows were erased or deleted
// after the snapshot was taken, or the store was closed or dropped.
func (sn *Snapshot) Erased() bool { return sn.s.erasures.Load() != sn.erasures }

// AfterErase calls f in a goroutine of its own as soon as Err is not nil, also after Close. Whoever
// keeps copies of rows drops them then. stop is that of context.AfterFunc.
func (sn *Snapshot) AfterErase(f func()) (stop func() bool) {
	return context.AfterFunc(sn.era.over, f)
}

// Box returns a key for what is derived from the snapshot's rows and kept outside the store. The
// key goes with the first row that is destroyed, and with the table. purpose tells such keys apart.
func (sn *Snapshot) Box(purpose string) (box *seal.Box, err error) {
	err = sn.s.exclusively(func() (err error) {
		box, err = sn.s.keys.open(sn.state.key.String())
		return err
	})
	if box == nil {
		return nil, cmp.Or(err, ErrErased)
	}
	return box.Sub("derived " + purpose), err
}

// Schema returns the schema of the rows, nil if the store had none. Callers must not change it.
func (sn *Snapshot) Schema() *schemas.Schema { return sn.state.schema }

// Read reads the rows of block i, of all parts. There are at most 1,024, and there may be none.
func (sn *Snapshot) Read(i int, into *Batch) error {
	b := sn.state.inOrder()[i]
	if b.visible() == 0 {
		into.resize(0, sn.state.shape.width())
		return nil
	}
	if err := sn.read(b, into); err != nil {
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

// read reads a block with its hidden rows.
func (sn *Snapshot) read(b *block, into *Batch) error {
	return sn.readFrom(sn.readBlob, sn.state.shape, b, into)
}

// blobReader appends the plaintext of a blob to dst.
type blobReader func(dst []byte, b blob) ([]byte, error)

func (sn *Snapshot) readBlob(dst []byte, b blob) ([]byte, error) {
	plain, err := sn.s.readBlob(dst, b)
	switch { // checked last: the blob may have gone during the read
	case !sn.lasting && sn.Err() != nil:
		return nil, sn.Err()
	case sn.closed.Load():
		return nil, errors.New("the snapshot is closed")
	}
	return plain, err
}

// readFrom reads a block into rows of a shape, and remembers if it is damaged.
func (sn *Snapshot) readFrom(from blobReader, sh *shape, b *block, into *Batch) error {
	plain, err := from(into.plain[:0], b.body)
	if err != nil && !isUnsealed(err) {
		return err
	}
	if err == nil {
		into.plain, into.place, into.blob = plain, b.place, b.body.id
		if sn.decode(sh, b, into) == nil {
			return nil
		}
		err = errors.New("the data do not fit the schema")
	}
	sn.s.damages.set(b, true)
	return &rowError{b.owner, sn.state.firstRow(b), b.rows(), err}
}

// decode turns the plaintext in a batch into its rows.
func (sn *Snapshot) decode(sh *shape, b *block, into *Batch) (err error) {
	var w *widening
	if b.shape != sh.id {
		if w = &into.widening; w.from != b.shape || w.to != sh.id {
			older := sn.state.value(shapeName(b.shape))
			if older == nil {
				return errors.New("unknown shape")
			}
			if *w, err = sh.widen(b.shape, older.inline); err != nil {
				*w = widening{}
				return err
			}
		}
	}
	if err := into.decode(into.plain, sh.width(), w); err != nil {
		return err
	}
	if into.Len() != b.rows() {
		return fmt.Errorf("%d rows, want %d", into.Len(), b.rows())
	}
	return applyMarks(b.marks, into.Meta)
}

// damagedBlocks reads all blocks, and returns those that are damaged.
func (sn *Snapshot) damagedBlocks(ctx context.Context) (damaged []*block, err error) {
	var rows Batch
	for _, b := range sn.state.inOrder() {
		err := cmp.Or(ctx.Err(), sn.read(b, &rows))
		if errors.As(err, new(*rowError)) {
			damaged = append(damaged, b)
		} else if err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// skipDamaged takes the damaged blocks out of a snapshot that nobody else reads.
func (sn *Snapshot) skipDamaged(ctx context.Context) ([]Loss, error) {
	damaged, err := sn.damagedBlocks(ctx)
	if err != nil || len(damaged) == 0 {
		return nil, err
	}
	st, r := sn.state, Repair{Table: sn.Schema().Name}
	sound := &state{version: st.version, schema: st.schema, shape: st.shape, values: st.values,
		blocks: slices.DeleteFunc(slices.Clone(st.blocks),
			func(b *block) bool { return slices.Contains(damaged, b) })}
	for _, old := range st.imports {
		own := *old
		for _, b := range damaged {
			if b.owner == own.ID {
				own.addRows(b, -1)
				own.Lost += b.rows()
				r.lose(old, b.rows())
			}
		}
		sound.imports = append(sound.imports, &own)
	}
	sn.s.pins.Lock()
	defer sn.s.pins.Unlock()
	sn.state = sound
	return r.Lost, nil
}
