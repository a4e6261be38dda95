package store

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"time"

	"choir.example/internal/leaf/kind"
	"choir.example/model/data"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// Source says what to import, and how.
type Source struct {
	Name   string      // name of the file, for errors and the list
	Labels string      // name of the label file of an IDX file, for errors
	Part   Part        // part for all rows; empty: divide them by Shares
	Shares Shares      // zero: DefaultShares
	Format data.Format // of the file; empty: CSV
	CSV    data.CSV    // layout of a CSV file; SkipBad applies to every format
	// label of an IDX file that counts as true, all others as false; 0: labels are 0 and 1
	Positive int
	Size     int64                  // size of the file in bytes, for Progress; 0 if unknown
	Progress func(done, size int64) // called now and then with the number of bytes read; may be nil
}

// shares returns how to divide the rows.
func (src *Source) shares() (Shares, error) {
	if src.Part != "" {
		return src.Part.all()
	}
	if src.Shares == (Shares{}) {
		return DefaultShares(), nil
	}
	return src.Shares, src.Shares.Validate()
}

// Imported is the result of an import.
type Imported struct {
	Import  Import       `json:"import"`  // as it is in the store
	Added   int          `json:"added"`   // rows
	Already bool         `json:"already"` // the same file was imported before; nothing was done
	Skipped data.Skipped `json:"skipped"` // bad rows, which were left out
}

// String describes the result in a line.
func (i Imported) String() string {
	if i.Already {
		return fmt.Sprintf("already imported at %s as %s, import %s; 0 rows added",
			i.Import.Time.Format(time.RFC3339), i.Import.File, i.Import.ID)
	}
	text := fmt.Sprintf("import %s: %d rows added", i.Import.ID, i.Added)
	if i.Skipped.Rows > 0 {
		text += fmt.Sprintf(", %d bad rows left out", i.Skipped.Rows)
	}
	return text
}

// Import adds the rows of a file in the source's format. It adds all of them, or none if one does
// not fit the schema, the disk is full or ctx ends. It does nothing if a file with the same bytes
// was imported before, and says so in the result. Equal rows within a file all count. Memory does
// not grow with the file, except for a schema that gathers sequences.
func (s *Store) Import(ctx context.Context, r io.Reader, src Source) (Imported, error) {
	if old, err := s.importedBefore(ctx, r); err != nil || old != nil {
		return s.alreadyImported(old, src, err)
	}
	in := newInput(ctx, r, &src, 0)
	return s.load(ctx, src, func(add func(data.Row) error) (data.Skipped, error) {
		skipped, err := src.Format.Read(in, src.Name, s.Schema(), src.CSV,
			func(_ int, row data.Row) error { return add(row) })
		if err == nil { // the digest covers what follows the last row, too
			_, err = io.Copy(io.Discard, in)
		}
		return skipped, err
	}, func() string { return in.digest() })
}

// ImportIDX adds images and labels in the format of MNIST. Pixel k becomes the numeric column "pk",
// the label becomes the schema's label.
func (s *Store) ImportIDX(
	ctx context.Context, images, labels io.Reader, src Source,
) (Imported, error) {
	x := newInput(ctx, images, &src, 0)
	y := newInput(ctx, labels, &Source{}, 0)
	return s.load(ctx, src, func(add func(data.Row) error) (data.Skipped, error) {
		err := data.ReadIDX(x, y, s.Schema(), src.Positive,
			func(_ int, row data.Row) error { return add(row) })
		if err != nil {
			err = fmt.Errorf("%s: %w", strings.TrimSuffix(src.Name+", "+src.Labels, ", "), err)
		}
		return data.Skipped{}, err
	}, func() string {
		both := sha256.Sum256([]byte(x.digest() + y.digest()))
		return hex.EncodeToString(both[:])
	})
}

// importedBefore looks for a file in the store by its digest, if the file can be read twice.
func (s *Store) importedBefore(ctx context.Context, r io.Reader) (*Import, error) {
	file, ok := r.(io.ReadSeeker)
	if !ok {
		return nil, nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, nil // a pipe has the type of a file, but cannot seek
	}
	in := newInput(ctx, file, &Source{}, 0)
	if _, err := io.Copy(io.Discard, in); err != nil {
		return nil, err
	}
	if _, err := file.Seek(start, io.SeekStart); err != nil {
		return nil, err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if h := s.byDigest(in.digest()); h != nil {
		return &h.Import, nil
	}
	return nil, nil
}

func (s *Store) alreadyImported(old *Import, src Source, err error) (Imported, error) {
	if err != nil {
		return Imported{},
			kind.Of(fmt.Errorf("import %s into %s: %w", src.Name, s.path, err), ErrNotImported)
	}
	return Imported{Import: *old, Already: true}, nil
}

// load writes rows in transactions of a few thousand. The last transaction adds the import's
// record, which makes the rows visible.
func (s *Store) load(
	ctx context.Context, src Source, read func(add func(data.Row) error) (data.Skipped, error),
	digest func() string,
) (_ Imported, err error) {
	f, err := s.beginImport(src)
	if err != nil {
		return Imported{},
			kind.Of(fmt.Errorf("import %s into %s: %w", src.Name, s.path, err), ErrNotImported)
	}
	skipped, err := read(f.add)
	var done Imported
	if err = errors.Join(err, ctx.Err()); err == nil && f.record.Rows == 0 {
		err = noRows(src.Name, skipped)
	}
	if err == nil {
		done, err = f.commit(digest(), skipped)
	}
	if err != nil || done.Already {
		f.abort()
	}
	s.endImport()
	if err != nil {
		return Imported{}, kind.Of(fmt.Errorf("import into %s: %w", s.path, err), ErrNotImported)
	}
	return done, nil
}

// noRows explains why no row of a file was added.
func noRows(name string, skipped data.Skipped) error {
	if skipped.Rows == 0 {
		return fmt.Errorf("%s has no rows", name)
	}
	return fmt.Errorf("all rows of %s are bad: %d were left out, the first because %s", name,
		skipped.Rows, skipped.First[0])
}

// importWriter writes the rows of an import under way.
type importWriter struct {
	store   *Store
	record  record
	box     *seal.Box
	schema  *data.Schema
	pending [][]byte // the last of record.Rows, sealed but not written yet
	bytes   int
	want    int // number of rows, if the import comes from a backup
}

// beginImport makes a key for a new import.
func (s *Store) beginImport(src Source) (*importWriter, error) {
	shares, err := src.shares()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	schema := s.Schema()
	if schema == nil {
		return nil, fmt.Errorf("%w; set one first", ErrNoSchema)
	}
	digest := schema.Digest()
	f := &importWriter{store: s, schema: schema, record: record{
		Import: Import{ID: s.newID(), File: src.Name, Schema: hex.EncodeToString(digest[:])},
		Shares: shares,
	}}
	if f.box, err = s.keys.add(f.record.ID); err != nil {
		return nil, err
	}
	s.underway++
	return f, nil
}

// endImport allows changes of the schema again.
func (s *Store) endImport() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.underway--
}

// newID returns a random id for an import.
func (s *Store) newID() string { return hex.EncodeToString(s.box.NewKey()[:4]) }

// flushBytes is how much data goes into one transaction.
const flushBytes = 2 << 20

// add adds one row.
func (f *importWriter) add(row data.Row) error {
	plain, err := f.schema.EncodeRow(row)
	if err != nil {
		return err
	}
	f.record.Rows++
	sealed := f.box.Seal(rowPlace(f.record.ID, f.record.Rows), plain)
	f.pending, f.bytes = append(f.pending, sealed), f.bytes+len(sealed)+64
	if f.bytes < flushBytes {
		return nil
	}
	if err := f.store.checkSpace(f.bytes); err != nil {
		return err
	}
	return f.store.updateRows(f.flush)
}

// updateRows is update for imported rows. Its errors match ErrNotStored.
func (s *Store) updateRows(f func(tx *bbolt.Tx) error) error {
	if err := s.update(f); err != nil {
		return kind.Of(err, ErrNotStored)
	}
	return nil
}

// flush writes the pending rows.
func (f *importWriter) flush(tx *bbolt.Tx) error {
	if err := f.store.checkGrowth(tx, f.bytes); err != nil {
		return err
	}
	b, err := tx.Bucket(bucketRows).CreateBucketIfNotExists([]byte(f.record.ID))
	if err != nil {
		return err
	}
	b.FillPercent = 0.95 // rows are written in the order of their keys
	first := f.record.Rows - len(f.pending) + 1
	for i, sealed := range f.pending {
		if err := b.Put(rowKey(first+i), sealed); err != nil {
			return err
		}
	}
	f.pending, f.bytes = nil, 0
	return nil
}

// commit makes the rows visible, unless the same file was imported meanwhile.
func (f *importWriter) commit(digest string, skipped data.Skipped) (Imported, error) {
	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.byDigest(digest); old != nil {
		return Imported{Import: old.Import, Already: true}, nil
	}
	f.record.Digest, f.record.Time, f.record.Skipped = digest, s.now().UTC().Truncate(time.Second),
		skipped.Rows
	f.record.Order = s.order() + 1
	f.record.count()
	if err := s.checkSpace(f.bytes); err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.record.File, err)
	}
	err := s.updateRows(func(tx *bbolt.Tx) error {
		if err := f.flush(tx); err != nil {
			return err
		}
		return errors.Join(f.record.put(tx, f.box), s.putIndex(tx))
	})
	if err != nil {
		return Imported{}, fmt.Errorf("%s: %w", f.record.File, err)
	}
	s.stored[f.record.ID] = &storedImport{record: f.record, box: f.box}
	s.noteChange()
	return Imported{Import: f.record.Import, Added: f.record.Rows, Skipped: skipped}, nil
}

// abort removes the written rows. If that fails, as on a full disk, the next start removes them.
func (f *importWriter) abort() {
	s := f.store
	s.mu.Lock()
	_ = s.erase(f.record.ID)
	s.mu.Unlock()
	_ = s.shrink()
}

// rowKey is the key of an import's row n, counted from 1.
func rowKey(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// rowPlace binds a sealed row to its import and number.
func rowPlace(id string, n int) []byte {
	return binary.BigEndian.AppendUint64([]byte("row|"+id+"|"), uint64(n))
}

// input reads a file. It counts bytes, computes the digest, reports progress and stops when ctx
// ends.
type input struct {
	ctx  context.Context
	r    io.Reader
	sum  hash.Hash
	src  *Source
	done int64
	told int64
}

func newInput(ctx context.Context, r io.Reader, src *Source, done int64) *input {
	return &input{ctx: ctx, r: r, sum: sha256.New(), src: src, done: done}
}

// progressStep is the number of bytes between two reports of progress.
const progressStep = 1 << 18

func (in *input) Read(b []byte) (int, error) {
	if err := in.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := in.r.Read(b)
	in.sum.Write(b[:n])
	in.done += int64(n)
	if in.src.Progress != nil && (in.done-in.told >= progressStep || err != nil && in.done > in.told) {
		in.told = in.done
		in.src.Progress(in.done, in.src.Size)
	}
	return n, err
}

func (in *input) digest() string { return hex.EncodeToString(in.sum.Sum(nil)) }
