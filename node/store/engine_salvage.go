package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// A file with damaged pages or a damaged directory is not written to. What can be read of it is
// copied to a new file, where lost rows are damaged blocks. That file is repaired like any other,
// and then takes the place of the old one in one step.

// rebuiltSuffix names the new file until then. Open removes one that a crash left.
const rebuiltSuffix = ".rebuilt"

var errNewer = errors.New(newerCure)

// rebuilding is the rebuilding of one table.
type rebuilding struct {
	*Repair
	path  string
	live  *Store // nil if the table could not be opened; otherwise its memory has the directory
	keys  *keyFile
	wreck *wreck
	state *state
	root  []byte // sealed, if the journal must be replayed
	doubt bool   // keys may be lost, and nobody knows which
}

// build makes the file of the next store, repairs it and closes it.
func (b *rebuilding) build(ctx context.Context, next *Store, dryRun bool) (err error) {
	if err := b.openKeys(next); err != nil {
		return err
	}
	if b.wreck, err = openWreck(b.path, next.box, b.keys); err != nil {
		return err
	}
	defer b.wreck.f.Close()
	if err := b.findState(); errors.Is(err, errNewer) {
		return fmt.Errorf("%s: %w", b.path, err)
	} else if err != nil {
		return b.beyondRepair(err)
	}
	b.mend("its file")
	if err := removeIfThere(next.path); err != nil {
		return err
	}
	db, err := bbolt.Open(next.path, 0o600, &bbolt.Options{Timeout: time.Second, NoSync: true})
	if err != nil {
		return err
	}
	next.db.Store(db)
	next.keys = b.keys
	defer func() { err = errors.Join(err, next.Close()) }()
	if err := b.copyTo(ctx, next); err != nil {
		return err
	}
	if err := next.view(func(tx *bbolt.Tx) error { return next.loadState(tx, nil) }); err != nil {
		return err
	}
	if err := b.replay(ctx, next); err != nil {
		return err
	}
	if err := next.repair(ctx, b.Repair, dryRun); err != nil || dryRun {
		return err
	}
	return next.db.Load().Sync()
}

func (b *rebuilding) openKeys(next *Store) (err error) {
	if b.live != nil {
		b.keys = b.live.keys
		return nil
	}
	b.keys, err = openKeyFile(filepath.Join(filepath.Dir(b.path), KeysFileName), next.box)
	switch {
	case errors.Is(err, errDamaged) && b.keys.openFlipped():
		return nil
	case errors.Is(err, errDamaged), errors.Is(err, os.ErrNotExist):
		return b.beyondRepair(fmt.Errorf("%s is damaged or missing, and only a copy of it opens the "+
			"rows", b.keys.path))
	}
	return err
}

var errEarlierSchema = errors.New("only an earlier schema is left")

// findState finds the directory, and where the blobs are.
func (b *rebuilding) findState() error {
	found, st, whole := b.wreck.salvage()
	if b.live != nil {
		now := b.live.state.Load()
		b.state = &state{root: now.root, schema: now.schema, shape: now.shape, imports: now.imports,
			blocks: now.blocks, values: now.values}
		return nil
	}
	switch {
	case found.old:
		return errors.New("an earlier version wrote it, and it was damaged before its conversion")
	case isLayout(found.layout) && found.layout != layout && found.layout != journalLayout &&
		!isFlippedLayout(found.layout):
		return errNewer
	case st == nil || st.schema == nil && (!whole || len(st.imports) > 0):
		return errors.New("its schema or the root of its directory is lost")
	case b.keys.keys[st.key.String()] == nil:
		return errors.New("its key no longer exists")
	case !st.fitsItsSchema():
		return errEarlierSchema
	}
	if st.schema != nil {
		b.Table = st.schema.Name
	}
	b.state, b.doubt = st, !whole
	_, missing := os.Lstat(b.path + journalSuffix)
	if missing == nil || found.layout == journalLayout && whole {
		b.root = found.sealed
	}
	if !whole {
		b.Warnings = append(b.Warnings, "a part of the directory is lost, so more rows may be gone "+
			"than are counted here")
	}
	b.recount()
	return nil
}

// fitsItsSchema reports whether the schema has the columns of all blocks whose shape is known.
func (st *state) fitsItsSchema() bool {
	return !slices.ContainsFunc(st.blocks, func(b *block) bool {
		older := st.value(shapeName(b.shape))
		if older == nil {
			return false
		}
		_, err := st.shape.widen(b.shape, older.inline)
		return err != nil
	})
}

// recount makes the records agree with the blocks that were found. Blocks without a record get one.
func (b *rebuilding) recount() {
	st, had := b.state, map[string]int{}
	for _, r := range st.imports {
		had[r.ID] = r.Rows + r.Hidden
		r.clearCounts()
	}
	for _, one := range st.blocks {
		if st.byID(one.owner) == nil {
			r := &record{Import: Import{ID: one.owner, File: recoveredName}, Order: 1,
				Feedback: one.answers != 0 && st.feedback() == nil}
			if n := len(st.imports); n > 0 {
				r.Order = st.imports[n-1].Order + 1
			}
			st.imports = append(st.imports, r)
			b.mend("the record of import " + r.ID)
		}
		st.byID(one.owner).addRows(one, 1)
	}
	for _, r := range st.imports {
		before, known := had[r.ID]
		if !known { // private jobs ask only which parts an import has
			r.Shares = Shares{min(r.Train, 1), 0, min(r.Held, 1)}
			r.Shares.Validation, r.ByKey = 100-r.Shares.Train-r.Shares.Held, r.Feedback
		}
		if lost := before - r.Rows - r.Hidden; lost > 0 {
			r.Lost += lost
			b.lose(r, lost)
		}
	}
}

// copyTo writes the state and its blobs to the empty file of a store.
func (b *rebuilding) copyTo(ctx context.Context, next *Store) error {
	st := b.state
	if err := next.makeBuckets(st.key); err != nil {
		return err
	}
	c := &change{s: next, pending: map[uint64][]byte{}}
	add := func(id uint64, sealed []byte) error {
		c.pending[id], c.bytes = sealed, c.bytes+len(sealed)
		if c.bytes < flushBytes {
			return ctx.Err()
		}
		return c.flush(nil)
	}
	var astray []blob
	taken := map[uint64]bool{}
	for e := range st.entries() {
		body := e.content()
		st.lastBlob = max(st.lastBlob, body.id)
		if body.id == 0 {
			continue
		}
		sealed := b.sealed(body)
		if _, err := next.unsealBlob(nil, body, sealed); err != nil {
			astray = append(astray, body)
			continue
		}
		taken[body.id] = true
		if err := add(body.id, sealed); err != nil {
			return err
		}
	}
	var orphans []span
	if len(astray) > 0 {
		orphans = b.wreck.orphans(taken)
	}
	for _, body := range astray {
		sealed := b.wreck.findBlob(body, orphans)
		if sealed == nil {
			sealed = append([]byte{}, b.sealed(body)...)
		}
		if err := add(body.id, sealed); err != nil {
			return err
		}
	}
	return c.flush(func(tx *bbolt.Tx) error { return b.putDirectory(tx, next) })
}

func (b *rebuilding) sealed(body blob) []byte {
	if b.live != nil {
		if sealed := b.live.unsavedBlob(body.id); sealed != nil {
			return sealed
		}
	}
	return b.wreck.blob(body)
}

func (b *rebuilding) putDirectory(tx *bbolt.Tx, next *Store) error {
	st := b.state
	wrap, err := b.keys.open(st.key.String())
	if err != nil {
		return err
	}
	for _, v := range st.values {
		st.lastBlob = max(st.lastBlob, v.id)
	}
	for _, one := range st.blocks {
		st.lastPlace = max(st.lastPlace, one.place)
	}
	st.sum = st.entriesSum()
	for e := range st.entries() {
		if err := putEntry(tx, wrap, e); err != nil {
			return err
		}
	}
	c := &change{s: next, schema: st.schema, newSchema: st.schema != nil}
	return c.putMeta(tx, next.sealRoot(st.root))
}

// countLost counts the rows of the deltas behind the damage in a journal.
func (b *rebuilding) countLost(st *state, later []*delta) {
	var counted []string
	for _, d := range slices.Backward(later) {
		for _, r := range d.imports {
			lost := r.Rows + r.Hidden
			if kept := st.byID(r.ID); kept != nil {
				lost -= kept.Rows + kept.Hidden
			}
			if lost > 0 && !slices.Contains(counted, r.ID) {
				b.lose(r, lost)
			}
			counted = append(counted, r.ID)
		}
	}
	b.Warnings = append(b.Warnings, fmt.Sprintf("the journal is damaged: up to %d of the newest "+
		"batches and outcomes are lost; send them again", journalPages))
}
