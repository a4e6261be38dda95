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

var errNewer = errors.New(newerVersionHint)

// rebuilding is the rebuilding of one table.
type rebuilding struct {
	*Repair
	path       string
	live       *Store // nil if the table could not be opened; otherwise its memory has the directory
	keys       *keyFile
	file       *damagedFile
	state      *State
	root       []byte // sealed, if the journal must be replayed
	incomplete bool   // keys may be lost, and nobody knows which
}

// build makes the file of the next store, repairs it and closes it.
func (b *rebuilding) build(ctx context.Context, next *Store, dryRun bool) (err error) {
	if err := b.openKeys(next); err != nil {
		return err
	}
	if b.file, err = openDamagedFile(b.path, next.box, b.keys); err != nil {
		return err
	}
	defer b.file.f.Close()
	if err := b.findState(); errors.Is(err, errNewer) {
		return fmt.Errorf("%s: %w", b.path, err)
	} else if err != nil {
		return b.beyondRepair(err)
	}
	b.noteRepaired("its file")
	if err := removeIfThere(next.path); err != nil {
		return err
	}
	bolt, err := bbolt.Open(next.path, 0o600, &bbolt.Options{Timeout: time.Second, NoSync: true})
	if err != nil {
		return err
	}
	next.bolt.Store(bolt)
	next.keys = b.keys
	defer func() { err = errors.Join(err, next.Close()) }()
	if err := b.copyTo(ctx, next); err != nil {
		return err
	}
	if err := next.view(func(btx *bbolt.Tx) error { return next.loadState(btx, nil) }); err != nil {
		return err
	}
	if err := b.replay(ctx, next); err != nil {
		return err
	}
	if err := repairTable(ctx, next, b.Repair, dryRun); err != nil || dryRun {
		return err
	}
	return next.bolt.Load().Sync()
}

func (b *rebuilding) openKeys(next *Store) (err error) {
	if b.live != nil {
		b.keys = b.live.keys
		return nil
	}
	b.keys, err = openKeyFile(filepath.Join(filepath.Dir(b.path), KeysFileName), next.box)
	switch {
	case errors.Is(err, ErrDamaged) && b.keys.openFlipped():
		return nil
	case errors.Is(err, ErrDamaged), errors.Is(err, os.ErrNotExist):
		return b.beyondRepair(fmt.Errorf("%s is damaged or missing, and only a copy of it opens the "+
			"rows", b.keys.path))
	}
	return err
}

var ErrEarlierSchema = errors.New("only an earlier schema is left")

// findState finds the directory, and where the blobs are.
func (b *rebuilding) findState() error {
	found, st, whole := b.file.salvage()
	if b.live != nil {
		now := b.live.state.Load()
		b.state = &State{root: now.root, Schema: now.Schema, Shape: now.Shape, Imports: now.Imports,
			Blocks: now.Blocks, values: now.values}
		return nil
	}
	switch {
	case found.old:
		return errors.New("an earlier version wrote it, and it was damaged before its conversion")
	case isLayout(found.layout) && found.layout != layout && found.layout != journalLayout &&
		!isFlippedLayout(found.layout):
		return errNewer
	case st == nil || st.Schema == nil && (!whole || len(st.Imports) > 0):
		return errors.New("its schema or the root of its directory is lost")
	case b.keys.keys[st.key.String()] == nil:
		return errors.New("its key no longer exists")
	case !st.fitsItsSchema():
		return ErrEarlierSchema
	}
	if st.Schema != nil {
		b.Table = st.Schema.Name
	}
	b.state, b.incomplete = st, !whole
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
func (st *State) fitsItsSchema() bool {
	return !slices.ContainsFunc(st.Blocks, func(b *Block) bool {
		older := st.value(shapeName(b.ShapeID))
		if older == nil {
			return false
		}
		_, err := st.Shape.widen(b.ShapeID, older.inline)
		return err != nil
	})
}

// recount makes the records agree with the blocks that were found. Blocks without a record get one.
func (b *rebuilding) recount() {
	st, had := b.state, map[string]int{}
	for _, r := range st.Imports {
		had[r.ID] = r.Rows + r.Hidden
		r.clearCounts()
	}
	for _, one := range st.Blocks {
		if st.Import(one.ImportID) == nil {
			r := &ImportRecord{Import: Import{ID: one.ImportID, File: RecoveredFile}, Order: 1,
				Feedback: one.hintSum != 0 && st.Feedback() == nil}
			if n := len(st.Imports); n > 0 {
				r.Order = st.Imports[n-1].Order + 1
			}
			st.Imports = append(st.Imports, r)
			b.noteRepaired("the record of import " + r.ID)
		}
		st.Import(one.ImportID).addRows(one, 1)
	}
	for _, r := range st.Imports {
		before, known := had[r.ID]
		if !known { // private jobs ask only which parts an import has
			r.Shares = Shares{min(r.Train, 1), 0, min(r.Held, 1)}
			r.Shares.Validation, r.ByKey = 100-r.Shares.Train-r.Shares.Held, r.Feedback
		}
		if lost := before - r.Rows - r.Hidden; lost > 0 {
			r.Lost += lost
			b.noteLost(r, lost)
		}
	}
}

// copyTo writes the state and its blobs to the empty file of a store.
func (b *rebuilding) copyTo(ctx context.Context, next *Store) error {
	st := b.state
	if err := next.makeBuckets(st.key); err != nil {
		return err
	}
	tx := &change{db: next, pending: map[uint64][]byte{}}
	add := func(id uint64, sealed []byte) error {
		tx.pending[id], tx.bytes = sealed, tx.bytes+len(sealed)
		if tx.bytes < FlushBytes {
			return ctx.Err()
		}
		return tx.flush(nil)
	}
	var misplaced []blob
	taken := map[uint64]bool{}
	for e := range st.entries() {
		body := e.content()
		st.lastBlob = max(st.lastBlob, body.id)
		if body.id == 0 {
			continue
		}
		sealed := b.sealed(body)
		if _, err := next.unsealBlob(nil, body, sealed); err != nil {
			misplaced = append(misplaced, body)
			continue
		}
		taken[body.id] = true
		if err := add(body.id, sealed); err != nil {
			return err
		}
	}
	var orphans []span
	if len(misplaced) > 0 {
		orphans = b.file.orphans(taken)
	}
	for _, body := range misplaced {
		sealed := b.file.findBlob(body, orphans)
		if sealed == nil {
			sealed = append([]byte{}, b.sealed(body)...)
		}
		if err := add(body.id, sealed); err != nil {
			return err
		}
	}
	return tx.flush(func(btx *bbolt.Tx) error { return b.putDirectory(btx, next) })
}

func (b *rebuilding) sealed(body blob) []byte {
	if b.live != nil {
		if sealed := b.live.unsavedBlob(body.id); sealed != nil {
			return sealed
		}
	}
	return b.file.blob(body)
}

func (b *rebuilding) putDirectory(btx *bbolt.Tx, next *Store) error {
	st := b.state
	wrap, err := b.keys.open(st.key.String())
	if err != nil {
		return err
	}
	for _, v := range st.values {
		st.lastBlob = max(st.lastBlob, v.id)
	}
	for _, one := range st.Blocks {
		st.lastPlace = max(st.lastPlace, one.Place)
	}
	st.sum = st.entriesSum()
	for e := range st.entries() {
		if err := putEntry(btx, wrap, e); err != nil {
			return err
		}
	}
	tx := &change{db: next, schema: st.Schema, newSchema: st.Schema != nil}
	return tx.putMeta(btx, next.sealRoot(st.root))
}

// countLost counts the rows of the deltas behind the damage in a journal.
func (b *rebuilding) countLost(st *State, later []*delta) {
	var counted []string
	for _, d := range slices.Backward(later) {
		for _, r := range d.imports {
			lost := r.Rows + r.Hidden
			if kept := st.Import(r.ID); kept != nil {
				lost -= kept.Rows + kept.Hidden
			}
			if lost > 0 && !slices.Contains(counted, r.ID) {
				b.noteLost(r, lost)
			}
			counted = append(counted, r.ID)
		}
	}
	b.Warnings = append(b.Warnings, fmt.Sprintf("the journal is damaged: up to %d of the newest "+
		"batches and outcomes are lost; send them again", JournalPages))
}
