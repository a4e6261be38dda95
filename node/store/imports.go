package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/leaf/canon"
	"choir.example/model/data"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// Import describes an imported file, or all feedback.
type Import struct {
	ID     string `json:"id"`     // for Delete
	File   string `json:"file"`   // name of the file
	Digest string `json:"sha256"` // of the file's bytes, in hex; empty for feedback
	Schema string `json:"schema"` // digest of the schema, in hex
	// of the import; for feedback, of the newest example
	Time       time.Time `json:"time"`
	Rows       int       `json:"rows"`              // in the store
	Train      int       `json:"train"`             // of Rows
	Validation int       `json:"validation"`        // of Rows
	Held       int       `json:"held"`              // of Rows
	Skipped    int       `json:"skipped,omitempty"` // bad rows, which were left out
}

// record is what the store keeps about an import.
type record struct {
	Import
	Shares Shares `json:"shares"`
	// counts imports from 1; rows are read in this order
	Order    uint64 `json:"order"`
	Feedback bool   `json:"feedback,omitempty"` // the import that holds outcomes of predictions
}

// count counts the rows of each part.
func (r *record) count() {
	n := map[Part]int{}
	for i := range r.Rows {
		n[r.part(i+1)]++
	}
	r.Train, r.Validation, r.Held = n[Train], n[Validation], n[Held]
}

// part returns the part of row n, counted from 1.
func (r *record) part(n int) Part { return r.Shares.part(r.Digest, n) }

// in returns the number of rows in a part.
func (r *record) in(part Part) int {
	switch part {
	case Train:
		return r.Train
	case Validation:
		return r.Validation
	}
	return r.Held
}

func recordPlace(id string) []byte { return []byte("import|" + id) }

// put writes the record under the import's own key, so that destroying the key erases it, too.
func (r *record) put(tx *bbolt.Tx, box *seal.Box) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return tx.Bucket(bucketImports).Put([]byte(r.ID), box.Seal(recordPlace(r.ID), b))
}

// storedImport is an import whose rows are in the store.
type storedImport struct {
	record
	box   *seal.Box
	moves int // how often corrections have renumbered its rows since the store was opened
}

// loadImports reads the records and checks that no row is missing.
func (s *Store) loadImports() error {
	s.stored = map[string]*storedImport{}
	return s.view(func(tx *bbolt.Tx) error {
		if err := s.checkIndex(tx); err != nil {
			return err
		}
		return tx.Bucket(bucketImports).ForEach(func(k, v []byte) error {
			h, err := s.openImport(string(k), v)
			if err != nil {
				return err
			}
			s.stored[h.ID] = h
			if n, err := countAnswers(tx); h.Feedback && (err != nil || n != h.Rows) {
				return damagef("%d predictions have answers, but there are %d rows of feedback", n, h.Rows)
			}
			return complete(tx.Bucket(bucketRows).Bucket(k), h)
		})
	})
}

// putIndex writes the list of all imports, sealed under the data key, so that a missing import is
// noticed. Every transaction that adds or removes an import must call it last.
func (s *Store) putIndex(tx *bbolt.Tx) error {
	return tx.Bucket(bucketMeta).Put([]byte("index"), s.box.Seal([]byte("meta|index"), indexOf(tx)))
}

// indexOf returns the ids of all imports, in order.
func indexOf(tx *bbolt.Tx) []byte {
	var w canon.Writer
	c := tx.Bucket(bucketImports).Cursor()
	for k, _ := c.First(); k != nil; k, _ = c.Next() {
		w.Bytes(k)
	}
	return w.Buf
}

func (s *Store) checkIndex(tx *bbolt.Tx) error {
	var index []byte
	if sealed := tx.Bucket(bucketMeta).Get([]byte("index")); sealed != nil {
		var err error
		if index, err = s.box.Open([]byte("meta|index"), sealed); err != nil {
			return damagef("list of imports: %v", err)
		}
	}
	if !bytes.Equal(index, indexOf(tx)) {
		return damagef("an import is missing, or there is an extra one")
	}
	return nil
}

func (s *Store) openImport(id string, sealed []byte) (*storedImport, error) {
	box, err := s.keys.open(id)
	if err != nil {
		return nil, err
	}
	if box == nil {
		return nil, fmt.Errorf("import %s was deleted, but this file still has it: it is an older copy; %s", id, damageCure)
	}
	plain, err := box.Open(recordPlace(id), sealed)
	if err != nil {
		return nil, damagef("import %s: %v", id, err)
	}
	h := &storedImport{box: box}
	if err := json.Unmarshal(plain, &h.record); err != nil {
		return nil, damagef("import %s: its record is malformed", id)
	}
	return h, nil
}

// complete checks that the rows of an import have the keys 1, 2, 3 and so on, up to the number of
// rows.
func complete(b *bbolt.Bucket, h *storedImport) error {
	if b == nil {
		return damagef("the rows of import %s are missing", h.ID)
	}
	n := 0
	err := b.ForEach(func(k, _ []byte) error {
		if n++; !bytes.Equal(k, rowKey(n)) {
			return damagef("row %d of import %s is missing", n, h.ID)
		}
		return nil
	})
	if err == nil && n != h.Rows {
		return damagef("import %s has %d rows, want %d", h.ID, n, h.Rows)
	}
	return err
}

// cleanUp removes rows without an import, which an interruption left, and keys of deleted imports.
// The store opens even if the disk is too full for that.
func (s *Store) cleanUp() error {
	var unclaimed, erased []string
	err := s.view(func(tx *bbolt.Tx) error {
		err := tx.Bucket(bucketRows).ForEachBucket(func(k []byte) error {
			if s.stored[string(k)] == nil {
				unclaimed = append(unclaimed, string(k))
			}
			return nil
		})
		return errors.Join(err, tx.Bucket(bucketErased).ForEach(func(k, _ []byte) error {
			erased = append(erased, string(k))
			return nil
		}))
	})
	if err != nil {
		return err
	}
	for _, id := range unclaimed {
		err = errors.Join(err, s.erase(id))
	}
	err = errors.Join(err, s.keys.destroy(erased...))
	if IsDiskFull(err) {
		return nil
	}
	return err
}

// inOrder returns the imports, oldest first. The caller holds mu.
func (s *Store) inOrder() []*storedImport {
	var all []*storedImport
	for _, h := range s.stored {
		all = append(all, h)
	}
	slices.SortFunc(all, func(a, b *storedImport) int { return cmp.Compare(a.Order, b.Order) })
	return all
}

// order returns the number of the newest import. The caller holds mu.
func (s *Store) order() (newest uint64) {
	for _, h := range s.stored {
		newest = max(newest, h.Order)
	}
	return newest
}

// byDigest returns the import of a file, nil if there is none. The caller holds mu.
func (s *Store) byDigest(digest string) *storedImport {
	for _, h := range s.stored {
		if h.Digest == digest {
			return h
		}
	}
	return nil
}

// List returns all imports, oldest first.
func (s *Store) List() []Import {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := []Import{}
	for _, h := range s.inOrder() {
		all = append(all, h.public())
	}
	return all
}

// public returns the description for the owner.
func (r *record) public() Import {
	i := r.Import
	if r.Feedback {
		i.ID = FeedbackID
	}
	return i
}

// ErrNoImport says that the store does not have an import.
var ErrNoImport = errors.New("there is no such import")

// Delete destroys an import: its rows, its record and its key. Afterwards the remaining keys cannot
// decrypt its rows in any copy of the store's file. Models that were trained on the rows do not
// change.
func (s *Store) Delete(id string) (Import, error) {
	gone, err := s.deleteImport(id)
	if err == nil {
		err = s.shrink()
	}
	return gone, err
}

func (s *Store) deleteImport(id string) (Import, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.find(id)
	if h == nil {
		return Import{}, fmt.Errorf("delete import %q of %s: %w", id, s.path, ErrNoImport)
	}
	if err := s.erase(h.ID); err != nil {
		return Import{}, fmt.Errorf("delete import %s of %s: %w", id, s.path, err)
	}
	return h.public(), nil
}

// find returns an import by its id or a unique prefix of at least 4 characters, nil if there is
// none. The caller holds mu.
func (s *Store) find(id string) *storedImport {
	if id == FeedbackID {
		return s.feedback()
	}
	if h := s.stored[id]; h != nil || len(id) < 4 {
		return h
	}
	var found []*storedImport
	for name, h := range s.stored {
		if strings.HasPrefix(name, id) {
			found = append(found, h)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

// erase removes the rows and record of an import, and then its key. In between, the store remembers
// that the key must be destroyed. Large imports leave their rows in the file, sealed under the
// destroyed key, until shrink removes them. The caller holds mu, and calls shrink after releasing
// it.
func (s *Store) erase(id string) error {
	h := s.stored[id]
	err := s.update(func(tx *bbolt.Tx) error {
		if err := tx.Bucket(bucketImports).Delete([]byte(id)); err != nil {
			return err
		}
		if rows := tx.Bucket(bucketRows).Bucket([]byte(id)); rows != nil && rowsIn(rows) <= manyErased {
			if err := tx.Bucket(bucketRows).DeleteBucket([]byte(id)); err != nil {
				return err
			}
		}
		if h != nil && h.Feedback {
			if err := forgetAnswers(tx); err != nil {
				return err
			}
		}
		return errors.Join(tx.Bucket(bucketErased).Put([]byte(id), []byte{1}), s.putIndex(tx))
	})
	if err != nil {
		return err
	}
	if h != nil {
		delete(s.stored, id)
		s.noteChange()
	}
	if err := s.keys.destroy(id); err != nil {
		return fmt.Errorf("its rows are removed; its key still exists, and the next start destroys it: %w", err)
	}
	return nil
}

// rowsIn returns the number of an import's last row.
func rowsIn(b *bbolt.Bucket) uint64 {
	k, _ := b.Cursor().Last()
	if len(k) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(k)
}

// snapshot calls f with the imports and a transaction that both show the same moment.
func (s *Store) snapshot(f func(tx *bbolt.Tx, imports []*storedImport) error) error {
	return s.catchDamage(func() error {
		tx, imports, err := s.beginRead()
		if err != nil {
			return err
		}
		return errors.Join(f(tx, imports), tx.Rollback())
	})
}

func (s *Store) beginRead() (*bbolt.Tx, []*storedImport, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	tx, err := s.beginView()
	return tx, s.copies(), err
}

// copies returns copies of all imports, oldest first, because feedback grows. The caller holds mu.
func (s *Store) copies() []*storedImport {
	imports := s.inOrder()
	for i, h := range imports {
		held := *h
		imports[i] = &held
	}
	return imports
}

// Rows decrypts all rows of a part, in the order of import. Histories are gathered from the rows of
// all parts and imports. Its errors name rows by number and contain no values.
func (s *Store) Rows(part Part) ([]data.Row, error) { return s.rowsIn(s.Schema(), nil, part) }

// rowsIn returns the rows of a part in a schema; terms is nil for the store's own. It converts rows
// before it gathers histories, so that these hold the newest known items, as in predictions.
func (s *Store) rowsIn(schema *data.Schema, terms *data.Terms, part Part) ([]data.Row, error) {
	gathers := schema != nil && schema.Gathers()
	var mine []bool
	rows, err := s.readRows(part, func(in bool) bool {
		if in || gathers {
			mine = append(mine, in)
		}
		return in || gathers
	})
	if err != nil {
		return nil, err
	}
	if terms != nil {
		for i, row := range rows {
			mine[i] = terms.Put(row) && mine[i]
		}
	}
	if gathers {
		schema.Gather(rows)
	}
	kept := rows[:0]
	for i, row := range rows {
		if mine[i] {
			kept = append(kept, row)
		}
	}
	return slices.Clip(kept), nil
}

// readRows decrypts the rows for which want returns true. It tells want whether a row is in the
// part.
func (s *Store) readRows(part Part, want func(in bool) bool) ([]data.Row, error) {
	var rows []data.Row
	err := s.snapshot(func(tx *bbolt.Tx, imports []*storedImport) error {
		if err := part.check(); err != nil {
			return err
		}
		n := 0
		for _, h := range imports {
			n += h.in(part)
		}
		rows = make([]data.Row, 0, n)
		for _, h := range imports {
			err := h.read(tx, s.Schema(), func(n int) bool { return want(h.part(n) == part) },
				func(row data.Row) error {
					rows = append(rows, row)
					return nil
				})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		s.damages.note(err)
		return nil, fmt.Errorf("read %s rows of %s: %w", part, s.path, err)
	}
	return rows, nil
}

// read decrypts the wanted rows of an import.
func (h *storedImport) read(
	tx *bbolt.Tx, schema *data.Schema, want func(n int) bool, each func(data.Row) error,
) error {
	n := 0
	err := tx.Bucket(bucketRows).Bucket([]byte(h.ID)).ForEach(func(_, v []byte) error {
		if n++; !want(n) {
			return nil
		}
		row, err := h.openRow(schema, n, v)
		if err != nil {
			return err
		}
		return each(row)
	})
	if err == nil && n != h.Rows {
		return damagef("import %s has %d rows, want %d", h.ID, n, h.Rows)
	}
	return err
}

func (h *storedImport) openRow(schema *data.Schema, n int, sealed []byte) (data.Row, error) {
	plain, err := h.box.Open(rowPlace(h.ID, n), sealed)
	if err != nil {
		return nil, &rowError{h.ID, n, err}
	}
	row, err := schema.DecodeRow(plain)
	if err != nil { // err may contain a value
		return nil, fmt.Errorf("row %d of import %s does not fit the schema", n, h.ID)
	}
	return row, nil
}

// Count returns the number of rows in a part.
func (s *Store) Count(part Part) (n int, err error) {
	if err := part.check(); err != nil {
		return 0, fmt.Errorf("count %s rows of %s: %w", part, s.path, err)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, h := range s.stored {
		n += h.in(part)
	}
	return n, nil
}
