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

	"choir.example/internal/leaf/pause"

	"go.etcd.io/bbolt"
)

const (
	scrubRate   = 4 << 20 // bytes a second
	scrubPieces = 256     // rows between two pauses
)

// damages is the known damage of an open store. The rest of the store can be used.
type damages struct {
	mu    sync.Mutex // guards the fields below
	rows  map[string]damagedRows
	pages error // damage of the file's pages; stops all writing
}

// damagedRows is the damage of one import: the number of its first damaged row, and how many there
// are.
type damagedRows struct{ first, count int }

// rowError says which row cannot be read.
type rowError struct {
	id  string // of its import
	n   int
	err error
}

func (e *rowError) Error() string {
	return fmt.Sprintf("row %d of import %s: %v", e.n, e.id, e.err)
}
func (e *rowError) Unwrap() error { return e.err }

// note remembers a damaged row if err is about one.
func (d *damages) note(err error) {
	row := (*rowError)(nil)
	if !errors.As(err, &row) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.rows[row.id]; !known {
		d.set(row.id, damagedRows{row.n, 1})
	}
}

// set replaces what is known about an import. The caller holds d.mu.
func (d *damages) set(id string, rows damagedRows) {
	if d.rows == nil {
		d.rows = map[string]damagedRows{}
	}
	if rows.count == 0 {
		delete(d.rows, id)
		return
	}
	d.rows[id] = rows
}

// writable returns an error if pages are damaged: writing might overwrite rows.
func (d *damages) writable() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pages
}

// Scrub reads every row and page slowly, and remembers which are damaged. Other users of the store
// wait for a few rows at most.
func (s *Store) Scrub(ctx context.Context) error {
	s.mu.RLock()
	imports := s.copies()
	s.mu.RUnlock()
	for _, h := range imports {
		bad := damagedRows{}
		for from := 1; from <= h.Rows; from += scrubPieces {
			bytes, err := s.scrubRows(h, from, &bad)
			if err != nil {
				return err
			}
			if err := pause.For(ctx, time.Duration(bytes)*time.Second/scrubRate); err != nil {
				return err
			}
		}
		s.damages.mu.Lock()
		s.damages.set(h.ID, bad)
		s.damages.mu.Unlock()
	}
	err := s.scrubPages(ctx)
	if err != nil && ctx.Err() == nil {
		s.damages.mu.Lock()
		s.damages.pages = err
		s.damages.mu.Unlock()
	}
	return ctx.Err()
}

// scrubRows reads some rows of an import and counts the damaged ones.
func (s *Store) scrubRows(h *storedImport, from int, bad *damagedRows) (bytes int, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketRows).Bucket([]byte(h.ID))
		if b == nil || tx.Bucket(bucketImports).Get([]byte(h.ID)) == nil {
			return nil // deleted in the meantime
		}
		rows := h.Rows
		if h.Feedback { // a correction may have removed some
			rows = min(rows, int(rowsIn(b)))
		}
		for n := from; n <= min(rows, from+scrubPieces-1); n++ {
			sealed := b.Get(rowKey(n))
			bytes += len(sealed)
			if _, err := h.box.Open(rowPlace(h.ID, n), sealed); err != nil {
				bad.first = cmp.Or(bad.first, n)
				bad.count++
			}
		}
		return nil
	})
	return bytes, err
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
	if r.read += len(b); r.read >= scrubRate/8 {
		if err := pause.For(r.ctx, time.Duration(r.read)*time.Second/scrubRate); err != nil {
			return 0, err
		}
		r.read = 0
	}
	return r.f.ReadAt(b, at)
}

// FileDamaged reports whether the file is known to be damaged. The store then takes no more rows.
func (s *Store) FileDamaged() bool { return s.broken.Load() || s.damages.writable() != nil }

// DamagedRows returns the number of rows known to be damaged, without deleted ones.
func (s *Store) DamagedRows() (n int) {
	s.mu.RLock()
	imports := s.copies()
	s.mu.RUnlock()
	s.damages.mu.Lock()
	defer s.damages.mu.Unlock()
	for _, h := range imports {
		n += s.damages.rows[h.ID].count
	}
	return n
}

// Damage describes the known damage and its cure. It returns an empty string if there is none.
func (s *Store) Damage() string {
	if s.broken.Load() {
		return "the store is damaged; " + damageCure
	}
	s.mu.RLock()
	imports := s.copies()
	s.mu.RUnlock()
	s.damages.mu.Lock()
	defer s.damages.mu.Unlock()
	if s.damages.pages != nil {
		return fmt.Sprintf("the store takes no more rows: %v; make a backup if that still works, then %s",
			s.damages.pages, damageCure)
	}
	var texts []string
	for _, h := range imports { // not deleted ones
		if bad := s.damages.rows[h.ID]; bad.count == 1 {
			texts = append(texts, fmt.Sprintf("row %d of import %s is damaged", bad.first, h.public().ID))
		} else if bad.count > 1 {
			texts = append(texts, fmt.Sprintf("%d rows of import %s are damaged, the first is row %d",
				bad.count, h.public().ID, bad.first))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return strings.Join(texts,
		"; ") + ": delete the damaged imports with choir data delete, and import them again"
}
