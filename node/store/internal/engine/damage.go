package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"go.etcd.io/bbolt"
)

// knownDamage records the damage found so far in an open store. Undamaged blocks remain readable.
type knownDamage struct {
	mu    sync.Mutex      // guards the fields below
	blobs map[uint64]bool // blob ids of damaged blocks
	// pages is the error for damage to the file's pages or directory entries, or nil if none is
	// known. While it is set, all writes fail.
	pages error
}

// set records whether b is damaged.
func (d *knownDamage) set(b *Block, damaged bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !damaged {
		delete(d.blobs, b.body.id)
		return
	}
	if d.blobs == nil {
		d.blobs = map[uint64]bool{}
	}
	d.blobs[b.body.id] = true
}

// damagedRows describes the damage to one import: the position of its first damaged row, counting
// from 1, and the number of damaged rows.
type damagedRows struct{ first, count int }

// in returns the rows of the given state that are known to be damaged, keyed by import id.
func (d *knownDamage) in(st *State) map[string]damagedRows {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.blobs) == 0 {
		return nil
	}
	found, before := map[string]damagedRows{}, map[string]int{}
	for _, b := range st.Blocks {
		bad := found[b.ImportID]
		if d.blobs[b.body.id] {
			found[b.ImportID] = damagedRows{cmp.Or(bad.first, before[b.ImportID]+1),
				bad.count + b.Len()}
		}
		before[b.ImportID] += b.Len()
	}
	return found
}

// writable returns an error if the file's page structure is known to be damaged. Writing to such a
// file could overwrite stored rows.
func (d *knownDamage) writable() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pages
}

// StopWrites marks the file as damaged. All later writes fail with the given error.
func (db *DB) StopWrites(why error) {
	db.damage.mu.Lock()
	defer db.damage.mu.Unlock()
	db.damage.pages = why
}

// Broken reports whether the database has had a fatal error, after which every access fails.
func (db *DB) Broken() bool { return db.broken.Load() }

// FileDamaged reports whether the structure of the file, rather than an individual block, is known
// to be damaged.
func (db *DB) FileDamaged() bool { return db.broken.Load() || db.damage.writable() != nil }

// DamagedRows returns the number of rows in blocks that are known to be damaged.
func (db *DB) DamagedRows() (n int) {
	for _, bad := range db.damage.in(db.state.Load()) {
		n += bad.count
	}
	return n
}

// Damage describes the known damage and how to repair it. It returns "" if no damage is known.
func (db *DB) Damage() string {
	if db.broken.Load() {
		return "the store is damaged; " + RepairHint
	}
	if err := db.damage.writable(); err != nil {
		return fmt.Sprintf("the store cannot accept new rows: %v", withRepairHint(err))
	}
	st := db.state.Load()
	found := db.damage.in(st)
	var texts []string
	for _, r := range st.Imports {
		if bad := found[r.ID]; bad.count == 1 {
			texts = append(texts, fmt.Sprintf("row %d of import %s is damaged", bad.first,
				r.Public().ID))
		} else if bad.count > 1 {
			texts = append(texts,
				fmt.Sprintf("%d rows of import %s are damaged, starting at row %d",
					bad.count, r.Public().ID, bad.first))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return strings.Join(texts, "; ") + "; " + RepairHint
}

// VerifyBlock reads the block with the given sequence number (Block.Place), and records whether the
// block is damaged. It does nothing if the block no longer exists.
func (db *DB) VerifyBlock(place uint64, rows *Rows) error {
	sn := db.Pin()
	defer sn.Close()
	b := sn.state.Block(place)
	if b == nil {
		return nil
	}
	err := sn.ReadBlock(b, rows)
	if err == nil {
		db.damage.set(b, false)
	}
	return onlyIf(!IsBlockError(err), err)
}

// VerifyDirectory checks that the key file and the directory entries, which the next Open needs,
// are intact.
func (db *DB) VerifyDirectory(ctx context.Context) error {
	if err := db.lockEdits(ctx); err != nil {
		return err
	}
	defer func() { <-db.edits }()
	return db.checkDirectory()
}

// checkDirectory is like VerifyDirectory, but the caller must hold the edit lock.
func (db *DB) checkDirectory() error {
	if err := db.keys.check(); err != nil {
		return err
	}
	return db.view(func(btx *bbolt.Tx) (err error) {
		if err := checkBuckets(btx, buckets); err != nil {
			return err
		}
		found := string(btx.Bucket(bucketMeta).Get(metaLayout))
		if found != layout && found != journalLayout {
			return damagef("the format version is %q; expected %q", found, layout)
		}
		st := &State{}
		if st.root, err = db.loadRoot(btx); err != nil {
			return err
		}
		if err := db.loadSchema(btx, st); err != nil {
			return err
		}
		if err := db.loadDirectory(btx, st); err != nil {
			return err
		}
		for e := range st.entries() {
			if id := e.content().id; id != 0 &&
				btx.Bucket(bucketBlobs).Bucket(numberKey(id)) == nil {
				return damagef("block %d is missing", id)
			}
		}
		return nil
	})
}

// VerifyPages runs the same check of the file's pages as Open. The `through` callback wraps the
// file's reader, for example to limit the read rate. A concurrent write can make a page appear
// damaged, so a failed check is repeated with writes blocked.
func (db *DB) VerifyPages(ctx context.Context, through func(io.ReaderAt) io.ReaderAt) error {
	if checkPagesBy(db.path, through) == nil || ctx.Err() != nil {
		return nil
	}
	db.writes.Lock()
	defer db.writes.Unlock()
	return checkPages(db.path)
}

// VerifyFile checks everything in the file except the contents of blobs. If it finds damage, it
// blocks all further writes and returns an error.
func (db *DB) VerifyFile(ctx context.Context) error {
	if db.FileDamaged() {
		return ErrDamaged
	}
	if db.lockEdits(ctx) != nil {
		return nil
	}
	defer func() { <-db.edits }()
	err := db.exclusively(func() error { return checkPages(db.path) })
	if err == nil {
		err = db.checkDirectory()
	}
	if errors.Is(err, ErrDamaged) {
		db.StopWrites(err)
		return err
	}
	// Errors other than damage are ignored here, because they will occur again during the repair.
	return nil
}
