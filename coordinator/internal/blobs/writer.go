package blobs

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// maxBufferedBytes is the size up to which a blobWriter buffers a blob in memory.
const maxBufferedBytes = 8 << 20

// PutQuorumFrom is like PutQuorum, but calls `write` to produce the blob's content, so that a large
// blob is never held in memory. `about` is the estimated size in bytes, or 0 if unknown. `write`
// may ignore errors from its io.Writer, because PutQuorumFrom returns them.
func (s *Store) PutQuorumFrom(
	ctx context.Context, about int, write func(io.Writer) error,
) (id [32]byte, holders []string, err error) {
	d := &blobWriter{store: s}
	defer d.close()
	if about > maxBufferedBytes {
		d.spill()
		about = maxBufferedBytes
	}
	d.pending = make([]byte, 0, about)
	if err := write(d); err != nil || d.err != nil {
		return id, nil, cmp.Or(d.err, err)
	}
	if d.file == nil {
		return s.PutQuorum(ctx, d.pending)
	}
	d.flush()
	id = d.leaves.ID()
	if d.err == nil {
		d.checkWrite(d.file.reseal(id))
	}
	d.commit()
	if d.err != nil {
		return id, nil, d.err
	}
	return s.replicate(ctx, id)
}

// blobWriter writes a blob incrementally. It buffers a small blob in memory, and writes a large
// blob to disk in as many leaves (fixed-size blocks) at a time as fit in its buffer.
type blobWriter struct {
	store   *Store
	pending []byte // bytes not yet written to the file
	size    int
	// file is the blob's temporary file. It is nil while the blob is small enough to be buffered in
	// memory.
	file *sealedFile
	// leaves holds the hashes of the blocks written so far, from which the blob's id is computed.
	leaves blob.Leaves
	err    error // first error; nothing is written after it
}

// spill switches from the memory buffer to a temporary file. Encrypting the file requires the
// blob's id, which is known only once all content has been written. A random placeholder id is used
// until then, and the file is re-encrypted at the end.
func (d *blobWriter) spill() {
	d.file = &sealedFile{store: d.store, provisional: true}
	rand.Read(d.file.id[:])
}

// Write implements io.Writer. If writing to disk fails, the error is a *LocalDiskError.
func (d *blobWriter) Write(b []byte) (int, error) {
	if d.size += len(b); d.size > MaxBytes && d.err == nil {
		d.err = tooLargeError(d.size)
	}
	if d.file == nil && d.size > maxBufferedBytes {
		d.spill()
		held := d.pending
		d.pending = make([]byte, 0, maxBufferedBytes)
		d.add(held)
	}
	d.add(b)
	if d.err != nil {
		return 0, d.err
	}
	return len(b), nil
}

func (d *blobWriter) add(b []byte) {
	if d.file == nil {
		d.pending = append(d.pending, b...)
		return
	}
	full := max(cap(d.pending)/blob.LeafBytes, 1) * blob.LeafBytes
	for len(b) > 0 && d.err == nil {
		n := min(len(b), full-len(d.pending))
		if d.pending, b = append(d.pending, b[:n]...), b[n:]; len(d.pending) == full {
			d.flush()
		}
	}
}

// flush writes the buffered bytes to the file as the blob's next leaves (blocks).
func (d *blobWriter) flush() {
	if len(d.pending) > 0 && d.err == nil {
		d.leaves.Add(d.pending)
		d.checkWrite(d.file.add(d.pending))
		d.pending = d.pending[:0]
	}
}

// checkWrite handles the result of a disk write. If err is not nil, it records the error, and the
// blobWriter writes nothing more.
func (d *blobWriter) checkWrite(err error) {
	if err != nil {
		d.store.space.record(err, d.size)
		d.err = &LocalDiskError{fmt.Errorf("store blob: %w", err)}
	}
}

// commit renames the temporary file to the blob's final path.
func (d *blobWriter) commit() {
	if d.err == nil {
		d.checkWrite(d.file.commit())
	}
	if d.err == nil {
		d.store.space.record(nil, d.size)
	}
}

// close removes the temporary file unless it was committed.
func (d *blobWriter) close() {
	if d.file != nil {
		d.file.discard()
	}
}

func tooLargeError(bytes int) error {
	return fmt.Errorf("cannot store a blob of %d bytes; the maximum is %d", bytes, MaxBytes)
}

// sealedFile is the encrypted temporary file of a blob that is being written. It holds the store's
// lock (disk.Gate) only during each write, and not while the caller waits for the network. A slow
// network therefore cannot delay Gate.Kill, the method that stops all writing.
type sealedFile struct {
	store *Store
	// id is the blob id that is used as associated data when the file's blocks are encrypted.
	id   [32]byte
	f    *os.File // f is the temporary file. It is nil until the first write creates it.
	size int64    // plaintext bytes written so far

	// provisional is true if the file was started with a random placeholder id. The whole file must
	// then be re-encrypted once the blob's real id is known.
	provisional bool
}

// syncLeaves is the number of leaves (fixed-size blocks) of a large blob that are written between
// two background flushes to disk.
const syncLeaves = 4

// write creates the temporary file if necessary and then calls f.
func (w *sealedFile) write(f func() error) error {
	return w.store.Write(func() (err error) {
		if w.f == nil {
			w.store.swept.Do(w.store.removeTempFiles)
			if err = makeDirs(w.store.Dir); err == nil {
				w.f, err = osfile.CreateTemp(w.store.Dir, ".new-")
			}
		}
		if err != nil {
			return err
		}
		return f()
	})
}

// add splits the data into leaves (blocks of blob.LeafBytes bytes), encrypts them and appends them
// to the file. Only the last leaf of a blob may be shorter.
func (w *sealedFile) add(leaves []byte) error {
	for leaf := range slices.Chunk(leaves, blob.LeafBytes) {
		if err := w.put(w.id, int(w.size/blob.LeafBytes), leaf); err != nil {
			return err
		}
		w.size += int64(len(leaf))
	}
	return nil
}

// put encrypts the i-th leaf (block) of a blob and writes it at its offset in the file.
func (w *sealedFile) put(id [32]byte, i int, leaf []byte) error {
	sealed := w.store.Box.AppendSeal(memory.Buffer(len(leaf)+seal.Overhead),
		leafAssociatedData(id, i), leaf)
	defer memory.Reuse(sealed)
	return w.write(func() error {
		_, err := w.f.WriteAt(sealed, int64(i)*sealedLeafBytes)
		if i%syncLeaves == syncLeaves-1 && !(w.provisional && id == w.id) {
			osfile.StartSync(w.f)
		}
		return err
	})
}

// reseal re-encrypts the whole file with the blob's real id as associated data, replacing the
// placeholder id.
func (w *sealedFile) reseal(id [32]byte) error {
	from, buf := leafFile{w.store, w.id, w.f, w.size}, make([]byte, sealedLeafBytes)
	for i := range from.count() {
		leaf, err := from.leaf(i, buf)
		if err == nil {
			err = w.put(id, i, leaf)
		}
		if err != nil {
			return err
		}
	}
	w.id = id
	return nil
}

// commit stores the blob. The change is atomic, even across a power failure: commit syncs the file,
// renames it, and then syncs the directory.
func (w *sealedFile) commit() error {
	path := w.store.Path(w.id)
	err := w.write(func() error {
		if err := errors.Join(w.f.Sync(), w.f.Close(), makeDirs(filepath.Dir(path))); err != nil {
			return err
		}
		if err := osfile.Rename(w.f.Name(), path); err != nil {
			return err
		}
		w.f = nil
		return osfile.SyncDir(filepath.Dir(path))
	})
	if err == nil {
		w.store.lengths.add(w.id, w.size)
	}
	return err
}

// discard removes the file unless it was committed. If the removal fails, the file is cleaned up
// after the next restart.
func (w *sealedFile) discard() {
	if w.f != nil {
		_ = w.f.Close()
		_ = w.store.Write(func() error { return os.Remove(w.f.Name()) })
		w.f = nil
	}
}
