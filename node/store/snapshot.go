package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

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

// Now returns the time that a row gets as Meta.Arrived if it arrives now.
func (sn *Snapshot) Now() time.Time { return sn.s.now() }

// Schema returns the schema of the rows, nil if the store had none. Callers must not change it.
func (sn *Snapshot) Schema() *schemas.Schema { return sn.state.schema }

// Revision returns the store's Revision at the time of the snapshot.
func (sn *Snapshot) Revision() uint64 { return sn.state.revision }

// Count returns the number of rows in a part.
func (sn *Snapshot) Count(part Part) int { return sn.state.count(part) }

// Blocks returns the number of blocks. Their rows are in the order of Store.Rows.
func (sn *Snapshot) Blocks() int { return len(sn.state.blocks) }

// BlockVersion is equal for two blocks of an open store only if they show the same rows, as long as
// none are erased.
type BlockVersion struct {
	Place uint64 // lasts when the block's rows change; later blocks have higher ones

	blob   uint64
	hidden int32
}

// Version returns the version of block i.
func (sn *Snapshot) Version(i int) BlockVersion {
	b := sn.state.inOrder()[i]
	return BlockVersion{b.place, b.body.id, b.hidden}
}

// CountIn returns how many rows of block i are in a part.
func (sn *Snapshot) CountIn(i int, part Part) int {
	if part.check() != nil {
		return 0
	}
	return int(sn.state.inOrder()[i].counts[part.code()])
}

// IsFeedback reports whether block i belongs to the import FeedbackID. Readers ask for each row.
func (sn *Snapshot) IsFeedback(i int) bool {
	blocks := sn.state.inOrder()
	return blocks[i].owner == sn.state.feedbackID
}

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

func isUnsealed(err error) bool { return errors.Is(err, seal.ErrSealed) }
