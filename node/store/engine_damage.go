package store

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

// damages is the known damage of an open store. The rest of the store can be used.
type damages struct {
	mu    sync.Mutex      // guards the fields below
	blobs map[uint64]bool // of damaged blocks
	pages error           // damage of the file's pages or directory; stops all writing
}

// set remembers whether a block is damaged.
func (d *damages) set(b *block, damaged bool) {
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
func (d *damages) in(st *state) map[string]damagedRows {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.blobs) == 0 {
		return nil
	}
	found, before := map[string]damagedRows{}, map[string]int{}
	for _, b := range st.blocks {
		bad := found[b.owner]
		if d.blobs[b.body.id] {
			found[b.owner] = damagedRows{cmp.Or(bad.first, before[b.owner]+1), bad.count + b.rows()}
		}
		before[b.owner] += b.rows()
	}
	return found
}

// writable returns an error if pages are damaged: writing might overwrite rows.
func (d *damages) writable() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pages
}

// stopWriting remembers damage of the file.
func (d *damages) stopWriting(why error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pages = why
}

// FileDamaged reports whether the file is known to be damaged. The store then takes no more rows.
func (s *Store) FileDamaged() bool { return s.broken.Load() || s.damages.writable() != nil }

// DamagedRows returns the number of rows known to be damaged, without deleted ones. Damage affects
// all rows of a block.
func (s *Store) DamagedRows() (n int) {
	for _, bad := range s.damages.in(s.state.Load()) {
		n += bad.count
	}
	return n
}

// Damage describes the known damage and its cure. It returns an empty string if there is none.
func (s *Store) Damage() string {
	if s.broken.Load() {
		return "the store is damaged; " + damageCure
	}
	if err := s.damages.writable(); err != nil {
		return fmt.Sprintf("the store takes no more rows: %v", withCure(err))
	}
	st := s.state.Load()
	found := s.damages.in(st)
	var texts []string
	for _, r := range st.imports {
		if bad := found[r.ID]; bad.count == 1 {
			texts = append(texts, fmt.Sprintf("row %d of import %s is damaged", bad.first, r.public().ID))
		} else if bad.count > 1 {
			texts = append(texts, fmt.Sprintf("%d rows of import %s are damaged, the first is row %d",
				bad.count, r.public().ID, bad.first))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return strings.Join(texts, "; ") + "; " + damageCure
}

// scrubBlock reads the block that is now at a place, if there is one.
func (s *Store) scrubBlock(place uint64, rows *Batch) error {
	sn := s.snapshot(true)
	defer sn.Close()
	b := sn.state.block(place)
	if b == nil {
		return nil
	}
	err := sn.read(b, rows)
	if err == nil {
		s.damages.set(b, false)
	}
	return onlyIf(!errors.As(err, new(*rowError)), err)
}

// checkDirectory reads what the next start will need. The caller holds the edit lock.
func (s *Store) checkDirectory() error {
	if err := s.keys.check(); err != nil {
		return err
	}
	return s.view(func(tx *bbolt.Tx) (err error) {
		if err := checkBuckets(tx, buckets); err != nil {
			return err
		}
		found := string(tx.Bucket(bucketMeta).Get(metaLayout))
		if found != layout && found != journalLayout {
			return damagef("its layout is %q, want %q", found, layout)
		}
		st := &state{}
		if err := s.loadSchema(tx, st); err != nil {
			return err
		}
		if st.root, err = s.loadRoot(tx); err != nil {
			return err
		}
		if err := s.loadDirectory(tx, st); err != nil {
			return err
		}
		for e := range st.entries() {
			if id := e.content().id; id != 0 && tx.Bucket(bucketBlobs).Bucket(numberKey(id)) == nil {
				return damagef("block %d is missing", id)
			}
		}
		return nil
	})
}

// scrubPages checks the file's pages as Open does. A page that is written meanwhile may look
// damaged, so if there is damage it checks again while nobody can write.
func (s *Store) scrubPages(ctx context.Context) error {
	if err := checkPagesBy(s.path,
		func(f io.ReaderAt) io.ReaderAt { return &slowReader{ctx, f, 0} }); err == nil ||
		ctx.Err() != nil {
		return nil
	}
	s.writes.Lock()
	defer s.writes.Unlock()
	return checkPages(s.path)
}

// checkFile returns an error if the file is damaged outside the blobs, and then stops all writing.
func (s *Store) checkFile(ctx context.Context) error {
	if s.FileDamaged() {
		return errDamaged
	}
	if s.lockEdits(ctx) != nil {
		return nil
	}
	defer func() { <-s.edits }()
	err := s.exclusively(func() error { return checkPages(s.path) })
	if err == nil {
		err = s.checkDirectory()
	}
	if errors.Is(err, errDamaged) {
		s.damages.stopWriting(err)
		return err
	}
	return nil // the repair meets any other error again
}
