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
// imports and values. It writes their data to the file in as many bbolt transactions as necessary,
// but readers do not see that data yet. Commit then makes all changes visible in one final bbolt
// transaction.
//
// A Tx is not safe for concurrent use. Always call Abort when done, even after Commit. After an
// error, only Abort may be called.
type Tx struct {
	db     *DB
	base   *Snapshot       // the state on which the changes are based
	schema *schemas.Schema // nil if the table has no schema
	shape  *Shape

	// These maps hold the transaction's changes to the base state. A nil element means that the
	// block, import or value was removed.
	written map[uint64]*Block        // changed blocks, keyed by sequence number
	imports map[string]*ImportRecord // changed import records, keyed by import id
	values  map[string]*value        // changed values, keyed by name

	added     []*ImportRecord // new imports, in the order in which they were added
	appenders []*Appender
	// new entries for the feedback index: the block that holds each feedback row
	hints map[FeedbackKey]uint64

	ownBlobs map[uint64]bool // blobs that this transaction created and still uses
	// pending holds the ciphertexts of the transaction's blobs that have not been written to the
	// file yet, keyed by blob id.
	pending map[uint64][]byte
	bytes   int      // total size of the ciphertexts in pending
	garbage []uint64 // blobs written to the file but no longer needed

	locked          bool // true if the transaction holds the edit lock
	staging         bool // true if DB.Begin started the transaction
	newSchema       bool
	restore         bool
	repairs         bool
	destroys, hides bool
	erases          bool // true if the commit is an erasure; see SetErasure
	// usesReserve is true if the transaction may use the disk space that is normally kept free.
	usesReserve bool
	// withCommit is set only during a file format migration. It runs inside the commit's final
	// bbolt transaction, and deletes the old data.
	withCommit func(btx *bbolt.Tx) error
	done       bool
	dry        *dryRun // nil except in a dry run

	small       bool // true if the commit is small enough to be written to the journal
	replayed    bool // true if the transaction replays the journal
	endsJournal bool

	joined bool // true if DB.Join started the transaction
	// awaited is the group that holds the transaction's commit, or else its base. It is nil if
	// neither was queued.
	awaited   *group
	onPublish func()
}

// FlushBytes is the approximate number of bytes that a large write puts into one bbolt transaction
// before it starts the next.
const FlushBytes = 1 << 20

// ErrNoBlock is returned if no block has the requested sequence number.
var ErrNoBlock = errors.New("there is no such block")

// Edit starts a transaction that holds the edit lock until it ends. The lock blocks the commits of
// other transactions, but not readers.
func (db *DB) Edit(ctx context.Context) (*Tx, error) {
	if err := db.lockEdits(ctx); err != nil {
		return nil, err
	}
	tx := db.newTx()
	tx.locked = true
	return tx, nil
}

// Join is like Edit, but lets small transactions share a sync. The transaction builds on commits
// that are not durable yet, so it must read the table only through the Tx. The caller must call
// Tx.Wait before it reports any result, even if it commits nothing.
func (db *DB) Join(ctx context.Context) (*Tx, error) {
	if err := db.lockWithoutDraining(ctx); err != nil {
		return nil, err
	}
	tx := db.newJoinedTx()
	tx.locked = true
	return tx, nil
}

// newJoinedTx returns a transaction on the newest queued state. The caller must hold the edit lock.
func (db *DB) newJoinedTx() *Tx {
	g := db.queue.newest()
	base := db.Pin()
	if g != nil {
		db.pins.Lock()
		base.state = g.state
		db.pins.Unlock()
	}
	tx := db.newTxOn(base)
	tx.joined = true
	tx.awaited = g
	return tx
}

// tryEdit is like Edit, but returns nil if the edit lock is held or no state has been loaded.
func (db *DB) tryEdit() *Tx {
	if db.state.Load() == nil {
		return nil
	}
	select {
	case db.edits <- struct{}{}:
	default:
		return nil
	}
	_ = db.drain() // see lockEdits
	tx := db.newTx()
	tx.locked = true
	return tx
}

// Begin starts a transaction without taking the edit lock, so other transactions can commit
// concurrently. Until Lock is called, the transaction may only add new imports and rewrite the
// blocks of those imports. While the transaction is open, the table's schema may be extended but
// not changed in any other way.
func (db *DB) Begin() *Tx {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.staging++
	tx := db.newTx()
	tx.staging = true
	return tx
}

// BeginRestore is like Begin, but for a transaction that fills an empty table from a backup. After
// this transaction commits, any transaction that started before that commit fails.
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

// HoldStaging calls f. While f runs, no transaction can be started with DB.Begin, and no such
// transaction can end. The argument of f is true if one of them is open. f must not wait for the
// edit lock.
func (db *DB) HoldStaging(f func(open bool) error) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	return f(db.staging > 0)
}

func (db *DB) newTx() *Tx { return db.newTxOn(db.Pin()) }

func (db *DB) newTxOn(base *Snapshot) *Tx {
	return &Tx{db: db, base: base, schema: base.state.Schema, shape: base.state.Shape,
		written: map[uint64]*Block{}, imports: map[string]*ImportRecord{},
		values: map[string]*value{}, hints: map[FeedbackKey]uint64{},
		ownBlobs: map[uint64]bool{}, pending: map[uint64][]byte{}}
}

// lockEdits acquires the edit lock, and waits until no commit is queued.
func (db *DB) lockEdits(ctx context.Context) error {
	if err := db.lockWithoutDraining(ctx); err != nil {
		return err
	}
	_ = db.drain() // commits that fail are undone, and their writers get the error
	return nil
}

func (db *DB) lockWithoutDraining(ctx context.Context) error {
	select {
	case db.edits <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Lock acquires the edit lock, which a transaction needs in order to commit. Other transactions may
// have committed since Begin, so Lock also updates Base to the current state. It does nothing if
// the transaction already holds the lock.
func (tx *Tx) Lock(ctx context.Context) error {
	if tx.done {
		return errors.New("the transaction has already ended")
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
	// Otherwise a transaction without rows would commit the old schema, and undo its growth.
	if tx.schema == before.state.Schema && !tx.newSchema && len(tx.written)+len(tx.appenders) == 0 {
		tx.schema = tx.base.state.Schema
		tx.shape = tx.base.state.Shape
	}
	if before.state.restores != tx.base.state.restores {
		return errors.New("a backup was restored during this operation; try again")
	}
	return tx.assumeSchema()
}

// Base returns the table state on which the transaction is based. Calling Tx.Lock replaces that
// state with the latest one.
func (tx *Tx) Base() *State { return tx.base.state }

// Schema returns the schema of the transaction's rows, or nil if the table has no schema.
func (tx *Tx) Schema() *schemas.Schema { return tx.schema }

// Shape returns the row layout of the transaction's schema.
func (tx *Tx) Shape() *Shape { return tx.shape }

// SetSchema replaces the schema. The new schema must include every column of the remaining blocks.
func (tx *Tx) SetSchema(schema *schemas.Schema) {
	tx.schema, tx.shape, tx.newSchema = schema, ShapeOf(schema), true
}

// UseSchema makes the transaction validate rows against the given schema, without storing that
// schema. The schema must have the same row layout as the current one. Before Commit, either call
// SetSchema or switch back to Base().Schema.
func (tx *Tx) UseSchema(schema *schemas.Schema) { tx.schema = schema }

// Block returns the block with the given sequence number, or nil if there is none. The result
// reflects the transaction's changes.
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

// Blocks returns all blocks in row order, including the transaction's changes.
func (tx *Tx) Blocks() []*Block {
	for _, a := range tx.appenders {
		a.flush()
	}
	return byImport(merge(tx.base.state.Blocks, tx.written, comparePlace), tx.Imports())
}

// Changed reports whether the transaction has written or dropped a block, or hidden any of its
// rows. `place` is the block's sequence number.
func (tx *Tx) Changed(place uint64) bool {
	_, changed := tx.written[place]
	return changed
}

// Wrote reports whether the rows of b were written by this transaction.
func (tx *Tx) Wrote(b *Block) bool { return tx.ownBlobs[b.body.id] }

// Dropped returns the sequence numbers of the blocks that the transaction has dropped.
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

// IsEmpty reports whether a commit would change nothing.
func (tx *Tx) IsEmpty() bool { return !tx.HasWrites() && len(tx.imports) == 0 && !tx.newSchema }

// Read reads all rows of a block, including hidden rows. `place` is the block's sequence number.
func (tx *Tx) Read(place uint64, into *Rows) error {
	b := tx.Block(place)
	if b == nil {
		return ErrNoBlock
	}
	return tx.base.readFrom(tx.readBlob, tx.shape, b, &into.Batch)
}

// sourceOf returns the block from which the given rows were read. It returns an error if that block
// has changed since.
func (tx *Tx) sourceOf(rows *Rows) (*Block, error) {
	b := tx.Block(rows.place)
	if b == nil || b.body.id != rows.blob {
		return nil, errors.New("rewrite rows: the block has changed since the rows were read")
	}
	return b, nil
}

// Rewrite stores edited rows in place of the block from which they were read. It does not validate
// them against the schema. If no rows remain, it drops the block.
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

// Hide saves which rows of a block are hidden, and their origins, without rewriting the block's
// data. It saves no other edits to the rows. Committing a change to the hidden rows invalidates
// open snapshots, unless the block has no hidden rows left.
func (tx *Tx) Hide(rows *Rows) error {
	old, err := tx.sourceOf(rows)
	if err != nil {
		return err
	}
	if rows.Len() != old.Len() {
		return errors.New("hide rows: the number of rows differs from that of the stored block")
	}
	b := *old
	b.summarize(rows.Meta)
	b.times = timeRangeOf(&rows.Batch, tx.shape)
	tx.written[b.Place] = &b
	return nil
}

// Reassign moves a block to another import. The origins of its rows must not depend on their
// import.
func (tx *Tx) Reassign(place uint64, importID string) {
	b := *tx.Block(place)
	b.ImportID = importID
	tx.written[place] = &b
}

// DropBlock removes a block, even if it is damaged.
func (tx *Tx) DropBlock(place uint64) {
	b := tx.Block(place)
	if b == nil {
		return
	}
	tx.dropHintsOf(b)
	tx.setBlock(place, nil)
}

// write stores the given rows as the block whose sequence number is rows.place. `owner` is the id
// of the import that the block belongs to.
func (tx *Tx) write(owner string, rows *Batch) error {
	body, err := tx.stage(rows.encode(tx.shape))
	if err != nil {
		return err
	}
	b := &Block{Place: rows.place, ImportID: owner, body: body, ShapeID: tx.shape.ID}
	b.summarize(rows.Meta)
	b.times = timeRangeOf(rows, tx.shape)
	tx.setBlock(b.Place, b)
	rows.blob = body.id
	return nil
}

func (tx *Tx) setBlock(place uint64, b *Block) {
	if old := tx.written[place]; old != nil {
		tx.unstage(old.body)
	}
	tx.written[place] = b
	if b == nil && tx.base.state.Block(place) == nil { // it was only staged
		delete(tx.written, place)
	}
}

// stage encrypts a plaintext as a new blob, and buffers the blob in memory until the next flush. If
// the buffer already holds FlushBytes or more, stage first writes the buffered blobs to the file.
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

// unstage discards a blob that this transaction created but no longer needs. It does nothing for
// any other blob.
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

// flush writes the blobs that the transaction has buffered in memory to the file. If a callback is
// given, flush calls it in the same bbolt transaction.
func (tx *Tx) flush(then func(btx *bbolt.Tx) error) error {
	if tx.bytes > 0 && !tx.usesReserve {
		if err := tx.db.CheckSpace(tx.bytes); err != nil {
			return err
		}
	}
	tx.garbage = append(tx.garbage, tx.db.takeGarbage(fewBlobs)...)
	err := tx.db.update(func(btx *bbolt.Tx) error {
		// Enforce the store's maximum size, except when destroying rows or migrating the file
		// format. Those operations write new data first, but free space in the end.
		if tx.bytes > 0 && !tx.destroys && tx.withCommit == nil {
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

// Abort ends the transaction and, unless it was committed, removes the blobs that it wrote. If the
// removal fails, for example on a full disk, a later transaction or the next Open retries it.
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

// end releases the transaction's snapshot and locks.
func (tx *Tx) end() {
	tx.done = true
	tx.base.Close()
	for _, a := range tx.appenders {
		tx.db.spareRows.Put(new(a.rows))
		a.rows, a.open = Rows{}, false
	}
	if tx.staging {
		tx.db.mu.Lock()
		tx.db.staging--
		tx.db.mu.Unlock()
	}
	if tx.locked {
		<-tx.db.edits
	}
}

// collectQuietly deletes unreferenced blobs like collect, but logs any error instead of returning
// it. A failed cleanup does not affect the result of the preceding transaction.
func (db *DB) collectQuietly(minimum int) {
	if err := db.collect(minimum); err != nil {
		db.log.Warn("could not reclaim unused disk space", "err", fmt.Errorf("%s: %w", db.path, err))
	}
}

// EachRow calls the given function for every row of the given blocks, including hidden rows.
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
