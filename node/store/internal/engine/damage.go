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

// knownDamage is the known damage of an open store. The rest of the store can be used.
type knownDamage struct {
	mu    sync.Mutex      // guards the fields below
	blobs map[uint64]bool // of damaged blocks
	pages error           // damage of the file's pages or directory; stops all writing
}

// set remembers whether a block is damaged.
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

// damagedRows is the damage of one import: the number of its first damaged row, and how many there
// are.
type damagedRows struct{ first, count int }

// in returns the known damage of a state, by import.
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

// writable returns an error if pages are damaged: writing might overwrite rows.
func (d *knownDamage) writable() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pages
}

// StopWrites records damage of the file. All further writes fail with that error.
func (db *DB) StopWrites(why error) {
	db.damage.mu.Lock()
	defer db.damage.mu.Unlock()
	db.damage.pages = why
}

// Broken reports whether an access has failed so badly that all further ones fail.
func (db *DB) Broken() bool { return db.broken.Load() }

// FileDamaged reports whether the file is known to be damaged outside of blocks.
func (db *DB) FileDamaged() bool { return db.broken.Load() || db.damage.writable() != nil }

// DamagedRows returns the number of rows in blocks that are known to be damaged.
func (db *DB) DamagedRows() (n int) {
	for _, bad := range db.damage.in(db.state.Load()) {
		n += bad.count
	}
	return n
}

// Damage describes the known damage and how to repair it. It is empty if there is none.
func (db *DB) Damage() string {
	if db.broken.Load() {
		return "the store is damaged; " + RepairHint
	}
	if err := db.damage.writable(); err != nil {
		return fmt.Sprintf("the store takes no more rows: %v", withRepairHint(err))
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
				fmt.Sprintf("%d rows of import %s are damaged, the first is row %d",
					bad.count, r.Public().ID, bad.first))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return strings.Join(texts, "; ") + "; " + RepairHint
}

// VerifyBlock reads the block that is now at a place, if any, and records whether it is damaged.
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

// VerifyDirectory checks the keys and the directory, which the next Open needs.
func (db *DB) VerifyDirectory(ctx context.Context) error {
	if err := db.lockEdits(ctx); err != nil {
		return err
	}
	defer func() { <-db.edits }()
	return db.checkDirectory()
}

// checkDirectory is VerifyDirectory for a caller that holds the edit lock.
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
			return damagef("its layout is %q, want %q", found, layout)
		}
		st := &State{}
		if err := db.loadSchema(btx, st); err != nil {
			return err
		}
		if st.root, err = db.loadRoot(btx); err != nil {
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

// VerifyPages checks the file's pages as Open does, through a reader that may limit the rate. A
// page that is written meanwhile may look damaged, so on damage it checks again while nobody can
// write.
func (db *DB) VerifyPages(ctx context.Context, through func(io.ReaderAt) io.ReaderAt) error {
	if checkPagesBy(db.path, through) == nil || ctx.Err() != nil {
		return nil
	}
	db.writes.Lock()
	defer db.writes.Unlock()
	return checkPages(db.path)
}

// VerifyFile returns an error if the file is damaged outside the blobs, and then stops all writing.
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
	return nil // the repair meets any other error again
}
