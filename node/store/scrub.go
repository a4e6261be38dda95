package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"choir.example/internal/platform/pause"

	"go.etcd.io/bbolt"
)

// scrubRate is how many bytes a second Scrub reads.
const scrubRate = 4 << 20

// damages is the known damage of an open store. The rest of the store can be used.
type damages struct {
	mu    sync.Mutex      // guards the fields below
	blobs map[uint64]bool // of damaged blocks
	pages error           // damage of the file's pages or directory; stops all writing
}

// rowError says which rows cannot be read: those of one block.
type rowError struct {
	id           string // of their import
	first, count int
	err          error
}

func (e *rowError) Error() string {
	if e.count == 1 {
		return fmt.Sprintf("row %d of import %s: %v; %s", e.first, e.id, e.err, damageCure)
	}
	return fmt.Sprintf("rows %d to %d of import %s: %v; %s", e.first, e.first+e.count-1, e.id, e.err,
		damageCure)
}
func (e *rowError) Unwrap() error { return e.err }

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

// Scrub reads every row and page slowly, and remembers which are damaged. Other users of the store
// wait for a few rows at most.
func (s *Store) Scrub(ctx context.Context) error {
	var rows Batch
	pace := &slowReader{ctx: ctx}
	for _, b := range s.state.Load().blocks {
		if err := s.scrubBlock(b.place, &rows); err != nil {
			return err
		}
		if err := pace.wait(len(rows.plain)); err != nil {
			return err
		}
	}
	err := s.scrubPages(ctx)
	if err == nil && ctx.Err() == nil {
		if err = s.scrubDirectory(pace); !errors.Is(err, errDamaged) {
			return cmp.Or(ctx.Err(), err)
		}
	}
	if err != nil && ctx.Err() == nil {
		s.damages.stopWriting(err)
	}
	return ctx.Err()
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

// scrubDirectory reads the values, and what the next start will need.
func (s *Store) scrubDirectory(pace *slowReader) error {
	for _, name := range s.names("") {
		b, err := s.value(name)
		if errors.Is(err, errDamaged) && strings.HasPrefix(name, vectorsPrefix) { // they come back
			err = s.dropValue(pace.ctx, name)
		}
		if err := errors.Join(err, pace.wait(len(b))); err != nil {
			return err
		}
	}
	if err := s.lockEdits(pace.ctx); err != nil {
		return err
	}
	defer func() { <-s.edits }()
	return s.checkDirectory()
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

// slowReader reads at most scrubRate bytes a second.
type slowReader struct {
	ctx  context.Context
	f    io.ReaderAt
	read int // bytes since the last pause
}

func (r *slowReader) ReadAt(b []byte, at int64) (int, error) {
	if err := r.wait(len(b)); err != nil {
		return 0, err
	}
	return r.f.ReadAt(b, at)
}

// wait counts bytes, and pauses now and then.
func (r *slowReader) wait(bytes int) error {
	if r.read += bytes; r.read < scrubRate/8 {
		return r.ctx.Err()
	}
	took := time.Duration(r.read) * time.Second / scrubRate
	r.read = 0
	return pause.For(r.ctx, took)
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
