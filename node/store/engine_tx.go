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
	s      *Store
	base   *Snapshot       // what it changes
	schema *schemas.Schema // nil if the store has none
	shape  *shape
	stones *forget.Tombstones // the node's, when the change began

	// What differs from base; nil for what was removed.
	written map[uint64]*block  // by place
	imports map[string]*record // by id
	values  map[string]*value  // by name

	ledger []byte // of the backup that it restores

	added     []*record // new imports, in order
	appenders []*appender
	hints     map[digest]uint64 // changes of the list of answers; see answers.go

	staged  map[uint64]bool   // its own blobs that it needs
	pending map[uint64][]byte // those of them that are not in the file yet
	bytes   int               // in pending
	garbage []uint64          // its own blobs in the file that it does not need

	gated           bool // it brings new rows
	locked, counted bool // it holds the edit lock; it counts as under way
	newSchema       bool
	restore         bool
	repairs         bool
	destroys, hides bool
	erases          bool                     // it destroys or hides rows, and not for expiry
	urgent          bool                     // it may use the disk's reserve
	also            func(tx *bbolt.Tx) error // a conversion's work in the last transaction
	done            bool
	dry             *dryRun // commit only ends it; mostly nil

	small       bool // it may go into the journal
	replayed    bool // it comes from there
	endsJournal bool
}

// flushBytes is how much data goes into one transaction.
const flushBytes = 1 << 20

// errNoBlock says that there is no block at a place.
var errNoBlock = errors.New("there is no such block")

// edit starts a change that holds the edit lock until it ends. Other changes wait to commit;
// readers do not wait.
func (s *Store) edit(ctx context.Context) (*change, error) {
	if err := s.lockEdits(ctx); err != nil {
		return nil, err
	}
	c := s.newChange()
	c.locked = true
	return c, nil
}

// editIfFree is edit without waiting. It returns nil if the lock is taken, or there is no state.
func (s *Store) editIfFree() *change {
	if s.state.Load() == nil {
		return nil
	}
	select {
	case s.edits <- struct{}{}:
	default:
		return nil
	}
	c := s.newChange()
	c.locked = true
	return c
}

// begin starts a change that lets others commit meanwhile. Until lock it may only add imports and
// rewrite their blocks. The schema can only grow while it is under way; see grow.go.
func (s *Store) begin() *change {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.underway++
	c := s.newChange()
	c.counted = true
	return c
}

func (s *Store) newChange() *change {
	base := s.snapshot(true)
	return &change{s: s, base: base, schema: base.state.schema, shape: base.state.shape,
		stones:  s.forgetting.stones.Load(),
		written: map[uint64]*block{}, imports: map[string]*record{}, values: map[string]*value{},
		hints: map[digest]uint64{}, staged: map[uint64]bool{}, pending: map[uint64][]byte{}}
}

func (s *Store) lockEdits(ctx context.Context) error {
	select {
	case s.edits <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lock takes the edit lock, unless the change has it. From then on it sees the present state.
func (c *change) lock(ctx context.Context) error {
	if c.locked {
		return nil
	}
	if err := c.s.lockEdits(ctx); err != nil {
		return err
	}
	before := c.base
	c.locked, c.base = true, c.s.snapshot(true)
	before.Close()
	if before.state.restores != c.base.state.restores {
		return errors.New("a backup was restored in the meantime; try again")
	}
	return c.pretend()
}

// setSchema replaces the schema. It must have every column of the blocks that stay.
func (c *change) setSchema(schema *schemas.Schema) {
	c.schema, c.shape, c.newSchema = schema, shapeOf(schema), true
}

// destroy makes the commit destroy what the store no longer has, whichever change removed it: the
// directory gets a new wrapping key, and the old one is destroyed. Snapshots end.
func (c *change) destroy() { c.destroys, c.urgent = true, true }

// block returns the block at a place as the change has left it, nil if there is none.
func (c *change) block(place uint64) *block {
	for _, a := range c.appenders {
		if a.place == place {
			a.settle()
		}
	}
	if b, changed := c.written[place]; changed {
		return b
	}
	return c.base.state.block(place)
}

// blocks returns all blocks as the change has left them, in the order of their rows.
func (c *change) blocks() []*block {
	for _, a := range c.appenders {
		a.settle()
	}
	return byImport(merge(c.base.state.blocks, c.written, comparePlace), c.allImports())
}

// read reads the block at a place, with its hidden rows.
func (c *change) read(place uint64, into *Batch) error {
	b := c.block(place)
	if b == nil {
		return errNoBlock
	}
	return c.base.readFrom(c.readBlob, c.shape, b, into)
}

// sourceOf returns the block from which rows were read.
func (c *change) sourceOf(rows *Batch) (*block, error) {
	b := c.block(rows.place)
	if b == nil || b.body.id != rows.blob {
		return nil, errors.New("rewrite rows: their block has changed since they were read")
	}
	return b, nil
}

// rewrite replaces a block by the rows that were read from it and then edited. It does not check
// them against the schema. Without rows it drops the block.
func (c *change) rewrite(rows *Batch) error {
	old, err := c.sourceOf(rows)
	if err != nil {
		return err
	}
	c.forgetAnswers(rows.gone...)
	rows.gone = rows.gone[:0]
	if rows.Len() == 0 {
		c.setBlock(old.place, nil)
		return nil
	}
	return c.write(old.owner, rows)
}

// hide stores which rows of a block are hidden, and no other edit. It rewrites no blob.
// Snapshots end, unless the block has no hidden rows afterwards.
func (c *change) hide(rows *Batch) error {
	old, err := c.sourceOf(rows)
	if err != nil {
		return err
	}
	if rows.Len() != old.rows() {
		return errors.New("hide rows: some of their block are missing")
	}
	b := *old
	b.describe(rows.Meta)
	c.written[b.place] = &b
	return nil
}

// drop removes a block, even a damaged one.
func (c *change) drop(place uint64) {
	b := c.block(place)
	if b == nil {
		return
	}
	c.forgetAnswersOf(b)
	c.setBlock(place, nil)
}

// write makes rows the block at their place.
func (c *change) write(owner string, rows *Batch) error {
	body, err := c.stage(rows.encode(c.shape))
	if err != nil {
		return err
	}
	b := &block{place: rows.place, owner: owner, body: body, shape: c.shape.id}
	b.describe(rows.Meta)
	c.setBlock(b.place, b)
	rows.blob = body.id
	return nil
}

func (c *change) setBlock(place uint64, b *block) {
	if old := c.written[place]; old != nil {
		c.unstage(old.body)
	}
	c.written[place] = b
}

// stage makes a blob. It first writes the earlier ones if they fill a transaction.
func (c *change) stage(plain []byte) (blob, error) {
	if c.bytes >= flushBytes && !c.replayed {
		if err := c.flush(nil); err != nil {
			return blob{}, err
		}
	}
	b, sealed, err := c.s.sealBlob(plain)
	if err != nil {
		return blob{}, err
	}
	c.staged[b.id], c.pending[b.id], c.bytes = true, sealed, c.bytes+len(sealed)
	return b, nil
}

// unstage gives up a blob, if it is the change's own.
func (c *change) unstage(b blob) {
	if sealed, is := c.pending[b.id]; is {
		delete(c.pending, b.id)
		c.bytes -= len(sealed)
	} else if c.staged[b.id] {
		c.garbage = append(c.garbage, b.id)
	}
	delete(c.staged, b.id)
}

func (c *change) readBlob(dst []byte, b blob) ([]byte, error) {
	if sealed, is := c.pending[b.id]; is {
		return c.s.unsealBlob(dst, b, sealed)
	}
	return c.s.readBlob(dst, b)
}

// flush writes the pending blobs. If then is not nil, it runs in the same transaction.
func (c *change) flush(then func(tx *bbolt.Tx) error) error {
	if c.bytes > 0 && !c.urgent {
		if err := c.s.checkSpace(c.bytes); err != nil {
			return err
		}
	}
	c.garbage = append(c.garbage, c.s.takeGarbage(fewBlobs)...)
	err := c.s.update(func(tx *bbolt.Tx) error {
		if c.bytes > 0 && !c.destroys && c.also == nil { // those two make room in the end
			if err := c.s.checkGrowth(tx, c.bytes); err != nil {
				return err
			}
		}
		for _, id := range slices.Sorted(maps.Keys(c.pending)) {
			if err := putBlob(tx, id, c.pending[id]); err != nil {
				return err
			}
		}
		if err := deleteBlobs(tx, c.garbage); err != nil || then == nil {
			return err
		}
		return then(tx)
	})
	if err != nil {
		return usererr.WithKind(err, ErrNotStored)
	}
	clear(c.pending)
	c.bytes, c.garbage = 0, nil
	return nil
}

// abort ends the change, and removes what it has written unless it was committed. If that fails, as
// on a full disk, a later change or the next start removes it.
func (c *change) abort() {
	if c.done {
		return
	}
	for id := range c.staged {
		if _, is := c.pending[id]; !is {
			c.garbage = append(c.garbage, id)
		}
	}
	c.s.retireUnused(c.garbage)
	c.end()
	if len(c.garbage) > 0 {
		c.s.tidy(1)
	}
}

// end releases what the change holds.
func (c *change) end() {
	c.done = true
	c.base.Close()
	if c.counted {
		c.s.mu.Lock()
		c.s.underway--
		c.s.mu.Unlock()
	}
	if c.locked {
		<-c.s.edits
	}
}

// tidy is collect after a change, whose outcome does not depend on it.
func (s *Store) tidy(least int) {
	if err := s.collect(least); err != nil {
		s.log.Warn("disk space was not freed", "err", fmt.Errorf("%s: %w", s.path, err))
	}
}

// eachRow calls do for the rows of some blocks, hidden ones too.
func (c *change) eachRow(
	ctx context.Context, blocks []*block, do func(b *block, rows *Batch, i int) error,
) error {
	var rows Batch
	for _, b := range blocks {
		if err := errors.Join(ctx.Err(), c.read(b.place, &rows)); err != nil {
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
