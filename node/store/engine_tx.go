package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/forget"

	"go.etcd.io/bbolt"
)

// change is the only way to write to a store. It adds, replaces and drops blocks, imports and
// values. It writes their blobs in as many transactions as it takes, where nobody sees them; commit
// makes all of it visible in one more. One goroutine uses a change, and ends it with abort, also
// after commit. After an error it can only be aborted.
type change struct {
	db         *Store
	base       *Snapshot       // what it changes
	schema     *schemas.Schema // nil if the store has none
	shape      *Shape
	tombstones *forget.Tombstones // the node's, when the change began

	// What differs from base; nil for what was removed.
	written map[uint64]*Block        // by place
	imports map[string]*ImportRecord // by id
	values  map[string]*value        // by name

	ledger []byte // of the backup that it restores

	added     []*ImportRecord // new imports, in order
	appenders []*Appender
	hints     map[FeedbackKey]uint64 // changes of the list of answers; see answers.go

	ownBlobs map[uint64]bool   // its own blobs that it needs
	pending  map[uint64][]byte // those of them that are not in the file yet
	bytes    int               // in pending
	garbage  []uint64          // its own blobs in the file that it does not need

	gated           bool // it brings new rows
	locked, staging bool // it holds the edit lock; it counts as under way
	newSchema       bool
	restore         bool
	repairs         bool
	destroys, hides bool
	erases          bool                      // it destroys or hides rows, and not for expiry
	usesReserve     bool                      // it may use the disk's reserve
	withCommit      func(btx *bbolt.Tx) error // a conversion's work in the last transaction
	done            bool
	dry             *dryRun // commit only ends it; mostly nil

	small       bool // it may go into the journal
	replayed    bool // it comes from there
	endsJournal bool
}

// FlushBytes is how much data goes into one transaction.
const FlushBytes = 1 << 20

// ErrNoBlock says that there is no block at a place.
var ErrNoBlock = errors.New("there is no such block")

// Edit starts a change that holds the edit lock until it ends. Other changes wait to commit;
// readers do not wait.
func (db *Store) Edit(ctx context.Context) (*change, error) {
	if err := db.lockEdits(ctx); err != nil {
		return nil, err
	}
	tx := db.newChange()
	tx.locked = true
	return tx, nil
}

// tryEdit is edit without waiting. It returns nil if the lock is taken, or there is no state.
func (db *Store) tryEdit() *change {
	if db.state.Load() == nil {
		return nil
	}
	select {
	case db.edits <- struct{}{}:
	default:
		return nil
	}
	tx := db.newChange()
	tx.locked = true
	return tx
}

// Begin starts a change that lets others commit meanwhile. Until lock it may only add imports and
// rewrite their blocks. The schema can only grow while it is under way; see grow.go.
func (db *Store) Begin() *change {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.staging++
	tx := db.newChange()
	tx.staging = true
	return tx
}

func (db *Store) newChange() *change {
	base := db.snapshot(true)
	return &change{db: db, base: base, schema: base.state.Schema, shape: base.state.Shape,
		tombstones: db.policy.tombstones.Load(),
		written:    map[uint64]*Block{}, imports: map[string]*ImportRecord{}, values: map[string]*value{},
		hints: map[FeedbackKey]uint64{}, ownBlobs: map[uint64]bool{}, pending: map[uint64][]byte{}}
}

func (db *Store) lockEdits(ctx context.Context) error {
	select {
	case db.edits <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Lock takes the edit lock, unless the change has it. From then on it sees the present state.
func (tx *change) Lock(ctx context.Context) error {
	if tx.locked {
		return nil
	}
	if err := tx.db.lockEdits(ctx); err != nil {
		return err
	}
	before := tx.base
	tx.locked, tx.base = true, tx.db.snapshot(true)
	before.Close()
	if before.state.restores != tx.base.state.restores {
		return errors.New("a backup was restored in the meantime; try again")
	}
	return tx.assumeSchema()
}

// SetSchema replaces the schema. It must have every column of the blocks that stay.
func (tx *change) SetSchema(schema *schemas.Schema) {
	tx.schema, tx.shape, tx.newSchema = schema, ShapeOf(schema), true
}

// Destroy makes the commit destroy what the store no longer has, whichever change removed it: the
// directory gets a new wrapping key, and the old one is destroyed. Snapshots end.
func (tx *change) Destroy() { tx.destroys, tx.usesReserve = true, true }

// Block returns the block at a place as the change has left it, nil if there is none.
func (tx *change) Block(place uint64) *Block {
	for _, a := range tx.appenders {
		if a.place == place {
			a.flush()
		}
	}
	if b, changed := tx.written[place]; changed {
		return b
	}
	return tx.base.state.Block(place)
}

// Blocks returns all blocks as the change has left them, in the order of their rows.
func (tx *change) Blocks() []*Block {
	for _, a := range tx.appenders {
		a.flush()
	}
	return byImport(merge(tx.base.state.Blocks, tx.written, comparePlace), tx.Imports())
}

// Read reads the block at a place, with its hidden rows.
func (tx *change) Read(place uint64, into *Batch) error {
	b := tx.Block(place)
	if b == nil {
		return ErrNoBlock
	}
	return tx.base.readFrom(tx.readBlob, tx.shape, b, into)
}

// sourceOf returns the block from which rows were read.
func (tx *change) sourceOf(rows *Batch) (*Block, error) {
	b := tx.Block(rows.place)
	if b == nil || b.body.id != rows.blob {
		return nil, errors.New("rewrite rows: their block has changed since they were read")
	}
	return b, nil
}

// Rewrite replaces a block by the rows that were read from it and then edited. It does not check
// them against the schema. Without rows it drops the block.
func (tx *change) Rewrite(rows *Batch) error {
	old, err := tx.sourceOf(rows)
	if err != nil {
		return err
	}
	tx.dropHints(rows.removedKeys...)
	rows.removedKeys = rows.removedKeys[:0]
	if rows.Len() == 0 {
		tx.setBlock(old.Place, nil)
		return nil
	}
	return tx.write(old.ImportID, rows)
}

// Hide stores which rows of a block are hidden, and no other edit. It rewrites no blob.
// Snapshots end, unless the block has no hidden rows afterwards.
func (tx *change) Hide(rows *Batch) error {
	old, err := tx.sourceOf(rows)
	if err != nil {
		return err
	}
	if rows.Len() != old.Len() {
		return errors.New("hide rows: some of their block are missing")
	}
	b := *old
	b.summarize(rows.Meta)
	tx.written[b.Place] = &b
	return nil
}

// DropBlock removes a block, even a damaged one.
func (tx *change) DropBlock(place uint64) {
	b := tx.Block(place)
	if b == nil {
		return
	}
	tx.dropHintsOf(b)
	tx.setBlock(place, nil)
}

// write makes rows the block at their place.
func (tx *change) write(owner string, rows *Batch) error {
	body, err := tx.stage(rows.encode(tx.shape))
	if err != nil {
		return err
	}
	b := &Block{Place: rows.place, ImportID: owner, body: body, ShapeID: tx.shape.ID}
	b.summarize(rows.Meta)
	tx.setBlock(b.Place, b)
	rows.blob = body.id
	return nil
}

func (tx *change) setBlock(place uint64, b *Block) {
	if old := tx.written[place]; old != nil {
		tx.unstage(old.body)
	}
	tx.written[place] = b
}

// stage makes a blob. It first writes the earlier ones if they fill a transaction.
func (tx *change) stage(plain []byte) (blob, error) {
	if tx.bytes >= FlushBytes && !tx.replayed {
		if err := tx.flush(nil); err != nil {
			return blob{}, err
		}
	}
	b, sealed, err := tx.db.sealBlob(plain)
	if err != nil {
		return blob{}, err
	}
	tx.ownBlobs[b.id], tx.pending[b.id], tx.bytes = true, sealed, tx.bytes+len(sealed)
	return b, nil
}

// unstage gives up a blob, if it is the change's own.
func (tx *change) unstage(b blob) {
	if sealed, is := tx.pending[b.id]; is {
		delete(tx.pending, b.id)
		tx.bytes -= len(sealed)
	} else if tx.ownBlobs[b.id] {
		tx.garbage = append(tx.garbage, b.id)
	}
	delete(tx.ownBlobs, b.id)
}

func (tx *change) readBlob(dst []byte, b blob) ([]byte, error) {
	if sealed, is := tx.pending[b.id]; is {
		return tx.db.unsealBlob(dst, b, sealed)
	}
	return tx.db.readBlob(dst, b)
}

// flush writes the pending blobs. If then is not nil, it runs in the same transaction.
func (tx *change) flush(then func(btx *bbolt.Tx) error) error {
	if tx.bytes > 0 && !tx.usesReserve {
		if err := tx.db.CheckSpace(tx.bytes); err != nil {
			return err
		}
	}
	tx.garbage = append(tx.garbage, tx.db.takeGarbage(fewBlobs)...)
	err := tx.db.update(func(btx *bbolt.Tx) error {
		if tx.bytes > 0 && !tx.destroys && tx.withCommit == nil { // those two make room in the end
			if err := tx.db.checkGrowth(btx, tx.bytes); err != nil {
				return err
			}
		}
		for _, id := range slices.Sorted(maps.Keys(tx.pending)) {
			if err := putBlob(btx, id, tx.pending[id]); err != nil {
				return err
			}
		}
		if err := deleteBlobs(btx, tx.garbage); err != nil || then == nil {
			return err
		}
		return then(btx)
	})
	if err != nil {
		return usererr.WithKind(err, ErrNotStored)
	}
	clear(tx.pending)
	tx.bytes, tx.garbage = 0, nil
	return nil
}

// Abort ends the change, and removes what it has written unless it was committed. If that fails, as
// on a full disk, a later change or the next start removes it.
func (tx *change) Abort() {
	if tx.done {
		return
	}
	for id := range tx.ownBlobs {
		if _, is := tx.pending[id]; !is {
			tx.garbage = append(tx.garbage, id)
		}
	}
	tx.db.retireUnused(tx.garbage)
	tx.end()
	if len(tx.garbage) > 0 {
		tx.db.collectQuietly(1)
	}
}

// end releases what the change holds.
func (tx *change) end() {
	tx.done = true
	tx.base.Close()
	if tx.staging {
		tx.db.mu.Lock()
		tx.db.staging--
		tx.db.mu.Unlock()
	}
	if tx.locked {
		<-tx.db.edits
	}
}

// collectQuietly is collect after a change, whose outcome does not depend on it.
func (db *Store) collectQuietly(minimum int) {
	if err := db.collect(minimum); err != nil {
		db.log.Warn("disk space was not freed", "err", fmt.Errorf("%s: %w", db.path, err))
	}
}

// EachRow calls do for the rows of some blocks, hidden ones too.
func (tx *change) EachRow(
	ctx context.Context, blocks []*Block, do func(b *Block, rows *Batch, i int) error,
) error {
	var rows Batch
	for _, b := range blocks {
		if err := errors.Join(ctx.Err(), tx.Read(b.Place, &rows)); err != nil {
			return err
		}
		for i := range rows.Len() {
			if err := do(b, &rows, i); err != nil {
				return err
			}
		}
	}
	return nil
}
