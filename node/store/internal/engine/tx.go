package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"

	"go.etcd.io/bbolt"
)

// Tx is a write transaction, and the only way to write to a DB. It adds, replaces and drops blocks,
// imports and values. It writes their blobs in as many bbolt transactions as it takes, invisibly;
// Commit makes all of it visible in one more. One goroutine uses a Tx, and ends it with Abort, also
// after Commit. After an error it can only be aborted.
type Tx struct {
	db     *DB
	base   *Snapshot       // the state that it changes
	schema *schemas.Schema // nil if the table has none
	shape  *Shape

	// What differs from base; nil for what was removed.
	written map[uint64]*Block        // by place
	imports map[string]*ImportRecord // by id
	values  map[string]*value        // by name

	added     []*ImportRecord // new imports, in order
	appenders []*Appender
	hints     map[FeedbackKey]uint64 // changes of the feedback index

	ownBlobs map[uint64]bool   // the blobs that it has made and still needs
	pending  map[uint64][]byte // those of them that are not in the file yet
	bytes    int               // in pending
	garbage  []uint64          // blobs that it has written to the file and no longer needs

	locked          bool // it holds the edit lock
	staging         bool // it comes from Begin
	newSchema       bool
	restore         bool
	repairs         bool
	destroys, hides bool
	erases          bool                      // see SetErasure
	usesReserve     bool                      // see UseReserve
	withCommit      func(btx *bbolt.Tx) error // a migration's work in the last bbolt transaction
	done            bool
	dry             *dryRun // nil unless it is a dry run

	small       bool // it may go into the journal
	replayed    bool // it comes from the journal
	endsJournal bool
}

// FlushBytes is how much data goes into one bbolt transaction.
const FlushBytes = 1 << 20

// ErrNoBlock says that there is no block at a place.
var ErrNoBlock = errors.New("there is no such block")

// Edit starts a transaction that holds the edit lock until it ends. Other transactions wait to
// commit; readers do not wait.
func (db *DB) Edit(ctx context.Context) (*Tx, error) {
	if err := db.lockEdits(ctx); err != nil {
		return nil, err
	}
	tx := db.newTx()
	tx.locked = true
	return tx, nil
}

// tryEdit is Edit without waiting. It returns nil if the lock is taken, or there is no state.
func (db *DB) tryEdit() *Tx {
	if db.state.Load() == nil {
		return nil
	}
	select {
	case db.edits <- struct{}{}:
	default:
		return nil
	}
	tx := db.newTx()
	tx.locked = true
	return tx
}

// Begin starts a transaction that lets others commit meanwhile. Until Lock it may only add imports
// and rewrite their blocks. The schema can only grow while it is under way.
func (db *DB) Begin() *Tx {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.staging++
	tx := db.newTx()
	tx.staging = true
	return tx
}

// BeginRestore is Begin for a transaction that fills an empty table from a backup. Transactions
// that began before its commit fail.
func (db *DB) BeginRestore() (*Tx, error) {
	tx := db.Begin()
	db.mu.Lock()
	alone := db.staging == 1
	db.mu.Unlock()
	if !alone || len(tx.base.state.Imports) > 0 {
		tx.Abort()
		return nil, ErrHoldsRows
	}
	tx.restore = true
	return tx, nil
}

// HoldStaging calls f while no transaction from Begin starts or ends, and tells it whether any is
// open. f must not wait for the edit lock.
func (db *DB) HoldStaging(f func(open bool) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	return f(db.staging > 0)
}

func (db *DB) newTx() *Tx {
	base := db.Pin()
	return &Tx{db: db, base: base, schema: base.state.Schema, shape: base.state.Shape,
		written: map[uint64]*Block{}, imports: map[string]*ImportRecord{},
		values: map[string]*value{}, hints: map[FeedbackKey]uint64{},
		ownBlobs: map[uint64]bool{}, pending: map[uint64][]byte{}}
}

func (db *DB) lockEdits(ctx context.Context) error {
	select {
	case db.edits <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Lock takes the edit lock, unless the transaction has it. From then on it sees the present state.
func (tx *Tx) Lock(ctx context.Context) error {
	if tx.done {
		return errors.New("the change has ended")
	}
	if tx.locked {
		return nil
	}
	if err := tx.db.lockEdits(ctx); err != nil {
		return err
	}
	before := tx.base
	tx.locked, tx.base = true, tx.db.Pin()
	before.Close()
	if before.state.restores != tx.base.state.restores {
		return errors.New("a backup was restored in the meantime; try again")
	}
	return tx.assumeSchema()
}

// Base returns the state that the transaction changes. Lock updates it.
func (tx *Tx) Base() *State { return tx.base.state }

// Schema returns the schema of the transaction's rows, nil if the table has none.
func (tx *Tx) Schema() *schemas.Schema { return tx.schema }

// Shape returns the shape of Schema.
func (tx *Tx) Shape() *Shape { return tx.shape }

// SetSchema replaces the schema. It must have every column of the blocks that stay.
func (tx *Tx) SetSchema(schema *schemas.Schema) {
	tx.schema, tx.shape, tx.newSchema = schema, ShapeOf(schema), true
}

// UseSchema makes the transaction check rows against another schema of the same shape, without
// storing it. Before Commit, call SetSchema or go back to the schema of Base.
func (tx *Tx) UseSchema(schema *schemas.Schema) { tx.schema = schema }

// Block returns the block at a place as the transaction has left it, nil if there is none.
func (tx *Tx) Block(place uint64) *Block {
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

// Blocks returns all blocks as the transaction has left them, in the order of their rows.
func (tx *Tx) Blocks() []*Block {
	for _, a := range tx.appenders {
		a.flush()
	}
	return byImport(merge(tx.base.state.Blocks, tx.written, comparePlace), tx.Imports())
}

// Changed reports whether the transaction has written, hidden or dropped the block at a place.
func (tx *Tx) Changed(place uint64) bool {
	_, changed := tx.written[place]
	return changed
}

// Wrote reports whether the transaction has written the rows of a block.
func (tx *Tx) Wrote(b *Block) bool { return tx.ownBlobs[b.body.id] }

// Dropped returns the places of the blocks that the transaction has dropped.
func (tx *Tx) Dropped() (places []uint64) {
	for place, b := range tx.written {
		if b == nil {
			places = append(places, place)
		}
	}
	return places
}

// HasWrites reports whether the transaction has changed a block or a value.
func (tx *Tx) HasWrites() bool { return len(tx.written)+len(tx.values) > 0 }

// Read reads the block at a place, with its hidden rows.
func (tx *Tx) Read(place uint64, into *Rows) error {
	b := tx.Block(place)
	if b == nil {
		return ErrNoBlock
	}
	return tx.base.readFrom(tx.readBlob, tx.shape, b, &into.Batch)
}

// sourceOf returns the block from which rows were read.
func (tx *Tx) sourceOf(rows *Rows) (*Block, error) {
	b := tx.Block(rows.place)
	if b == nil || b.body.id != rows.blob {
		return nil, errors.New("rewrite rows: their block has changed since they were read")
	}
	return b, nil
}

// Rewrite replaces a block by the rows that were read from it and then edited. It does not check
// them against the schema. Without rows it drops the block.
func (tx *Tx) Rewrite(rows *Rows) error {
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
	return tx.write(old.ImportID, &rows.Batch)
}

// Hide stores which rows of a block are hidden, and no other edit. It rewrites no blob.
// Snapshots end, unless the block has no hidden rows afterwards.
func (tx *Tx) Hide(rows *Rows) error {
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
func (tx *Tx) DropBlock(place uint64) {
	b := tx.Block(place)
	if b == nil {
		return
	}
	tx.dropHintsOf(b)
	tx.setBlock(place, nil)
}

// write makes rows the block at their place.
func (tx *Tx) write(owner string, rows *Batch) error {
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

func (tx *Tx) setBlock(place uint64, b *Block) {
	if old := tx.written[place]; old != nil {
		tx.unstage(old.body)
	}
	tx.written[place] = b
}

// stage makes a blob. It first writes the earlier ones if they fill a bbolt transaction.
func (tx *Tx) stage(plain []byte) (blob, error) {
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

// unstage gives up a blob, if it is the transaction's own.
func (tx *Tx) unstage(b blob) {
	if sealed, is := tx.pending[b.id]; is {
		delete(tx.pending, b.id)
		tx.bytes -= len(sealed)
	} else if tx.ownBlobs[b.id] {
		tx.garbage = append(tx.garbage, b.id)
	}
	delete(tx.ownBlobs, b.id)
}

func (tx *Tx) readBlob(dst []byte, b blob) ([]byte, error) {
	if sealed, is := tx.pending[b.id]; is {
		return tx.db.unsealBlob(dst, b, sealed)
	}
	return tx.db.readBlob(dst, b)
}

// flush writes the pending blobs. If then is not nil, it runs in the same bbolt transaction.
func (tx *Tx) flush(then func(btx *bbolt.Tx) error) error {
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

// Abort ends the transaction, and removes what it has written unless it was committed. If that
// fails, as on a full disk, a later transaction or the next start removes it.
func (tx *Tx) Abort() {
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

// end releases what the transaction holds.
func (tx *Tx) end() {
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

// collectQuietly is collect after a transaction, whose outcome does not depend on it.
func (db *DB) collectQuietly(minimum int) {
	if err := db.collect(minimum); err != nil {
		db.log.Warn("disk space was not freed", "err", fmt.Errorf("%s: %w", db.path, err))
	}
}

// EachRow calls do for the rows of some blocks, hidden ones too.
func (tx *Tx) EachRow(
	ctx context.Context, blocks []*Block, do func(b *Block, rows *Rows, i int) error,
) error {
	var rows Rows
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
