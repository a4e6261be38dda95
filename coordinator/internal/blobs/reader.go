package blobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/memory"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// sealedLeafBytes is the size on disk of one full leaf (block) of a blob, including the encryption
// overhead.
const sealedLeafBytes = blob.LeafBytes + seal.Overhead

// A Reader reads a blob without holding it in memory. It returns only verified bytes. It is not
// safe for concurrent use.
type Reader struct {
	*io.SectionReader
	file *repairingFile // file is the blob's open file. It is nil if the blob is read from memory.
}

// Close releases the blob's file.
func (r *Reader) Close() {
	if r.file != nil {
		r.file.close()
	}
}

func readerOf(body []byte) *Reader {
	return &Reader{SectionReader: io.NewSectionReader(bytes.NewReader(body), 0, int64(len(body)))}
}

// Open returns a reader for a blob. If the blob is not on the local disk, Open first copies it from
// a peer. ctx also applies to later reads, because a read that detects corruption fetches the blob
// again.
func (s *Store) Open(ctx context.Context, id [32]byte) (*Reader, error) {
	if body, ok := s.cached(id); ok {
		return readerOf(body), nil
	}
	f, err := s.openOrFetch(ctx, id)
	// The blob could not be saved to the local disk, so fetch it into memory and read it from
	// there.
	if own := (*LocalDiskError)(nil); errors.As(err, &own) {
		body, err := s.Get(ctx, id)
		if err != nil {
			return nil, err
		}
		return readerOf(body), nil
	}
	if err != nil {
		return nil, err
	}
	return f.reader(func() (leafFile, error) { return s.openOrFetch(ctx, id) }), nil
}

func (s *Store) openOrFetch(ctx context.Context, id [32]byte) (leafFile, error) {
	done, err := s.Acquire(ctx, id)
	if err != nil {
		return leafFile{}, fmt.Errorf("get blob %x: %w", id, err)
	}
	defer done()
	if f, err := s.openVerified(id); err == nil {
		return f, nil
	}
	if err := s.obtainFile(ctx, id); err != nil {
		return leafFile{}, err
	}
	return s.openVerified(id)
}

// openLocal is like Open but never fetches the blob from a peer.
func (s *Store) openLocal(id [32]byte) (*Reader, error) {
	f, err := s.openVerified(id)
	if err != nil {
		return nil, err
	}
	return f.reader(func() (leafFile, error) { return leafFile{}, ErrMissing }), nil
}

// openVerified opens a blob's file and makes sure that it has not been truncated. If the correct
// length is not cached, it verifies the whole file. Other damage is detected later, when each leaf
// (block) is decrypted.
func (s *Store) openVerified(id [32]byte) (leafFile, error) {
	f, err := s.openFile(id)
	if err != nil || s.lengths.has(id, f.size) {
		return f, err
	}
	if err := f.verify(func([]byte) {}); err != nil {
		f.close()
		return leafFile{}, err
	}
	return f, nil
}

// verify reads and checks a whole blob on the local disk. It removes a damaged file so that the
// blob is fetched again.
func (s *Store) verify(id [32]byte) error {
	f, err := s.openFile(id)
	if err != nil {
		return err
	}
	defer f.close()
	return f.verify(func([]byte) {})
}

// ReadLocal reads a blob from the local disk, verifies it and returns it. It removes a damaged file
// so that the blob is fetched again.
func (s *Store) ReadLocal(id [32]byte) ([]byte, error) {
	f, err := s.openFile(id)
	if err != nil {
		return nil, err
	}
	defer f.close()
	body := memory.Make[byte](int(f.size))[:0]
	read := f.verify
	// Each leaf is authenticated with the blob's id and its position. If the length is also known to
	// be right, the content need not be hashed again.
	if s.lengths.has(id, f.size) {
		read = f.decrypt
	}
	if err := read(func(leaf []byte) { body = append(body, leaf...) }); err != nil {
		return nil, err
	}
	return body, nil
}

// leafFile is the open file of a blob.
type leafFile struct {
	store *Store
	id    [32]byte
	f     *os.File
	size  int64 // plaintext size of the blob
}

func (s *Store) openFile(id [32]byte) (leafFile, error) {
	f, err := osfile.Open(s.Path(id))
	if err != nil {
		return leafFile{}, err
	}
	file := leafFile{store: s, id: id, f: f}
	info, err := f.Stat()
	if err != nil {
		file.close()
		return leafFile{}, err
	}
	whole, rest := info.Size()/sealedLeafBytes, info.Size()%sealedLeafBytes
	if rest > 0 && rest <= seal.Overhead {
		file.close()
		return leafFile{}, s.discard(id)
	}
	file.size = whole*blob.LeafBytes + max(rest-seal.Overhead, 0)
	return file, nil
}

func (f leafFile) close() { _ = f.f.Close() }

// count returns the number of leaves (fixed-size blocks) in the blob.
func (f leafFile) count() int { return int((f.size + blob.LeafBytes - 1) / blob.LeafBytes) }

// leaf reads the blob's i-th leaf (block) into buf and decrypts it in place. The buffer must be
// large enough for the encrypted leaf.
func (f leafFile) leaf(i int, buf []byte) ([]byte, error) {
	buf = buf[:min(f.size-int64(i)*blob.LeafBytes, blob.LeafBytes)+seal.Overhead]
	if _, err := f.f.ReadAt(buf, int64(i)*sealedLeafBytes); errors.Is(err, io.EOF) {
		// The file was truncated after it was opened. Return the same error as for corrupt content.
		return nil, seal.ErrSealed
	} else if err != nil {
		return nil, fmt.Errorf("read blob %x: %w", f.id, err)
	}
	return f.store.Box.OpenInPlace(leafAssociatedData(f.id, i), buf)
}

// decrypt calls `use` with each decrypted block (leaf), and removes the file if one is damaged. The
// callback must not retain the slice.
func (f leafFile) decrypt(use func(leaf []byte)) error {
	buf := make([]byte, min(f.size+seal.Overhead, sealedLeafBytes))
	for i := range f.count() {
		leaf, err := f.leaf(i, buf)
		if errors.Is(err, seal.ErrSealed) {
			return f.store.discard(f.id)
		}
		if err != nil {
			return err
		}
		use(leaf)
	}
	return nil
}

// verify is like decrypt, and also checks that the content matches the blob's id.
func (f leafFile) verify(use func(leaf []byte)) error {
	var leaves blob.Leaves
	err := f.decrypt(func(leaf []byte) {
		leaves.Add(leaf)
		use(leaf)
	})
	if err != nil {
		return err
	}
	if leaves.ID() != f.id {
		return f.store.discard(f.id)
	}
	f.store.lengths.add(f.id, f.size)
	return nil
}

func (f leafFile) reader(again func() (leafFile, error)) *Reader {
	file := &repairingFile{f, again}
	return &Reader{io.NewSectionReader(file, 0, f.size), file}
}

// repairingFile reads a blob's file through the store's block cache. If a read fails because the
// file is damaged, it calls the `again` function to obtain an intact copy, and retries the read.
type repairingFile struct {
	leafFile
	again func() (leafFile, error)
}

// ReadAt implements io.ReaderAt. The caller must not read past the end of the blob.
func (r *repairingFile) ReadAt(b []byte, at int64) (n int, err error) {
	if n, err = r.store.leaves.read(r.leafFile, b, at); err == nil {
		return n, nil
	}
	// The read failed, so discard the blob's cached length. This makes the next open verify the
	// whole file.
	r.store.lengths.forget(r.id)
	if errors.Is(err, seal.ErrSealed) {
		// Call verify to delete the damaged file. If another reader has already replaced the file
		// with an intact copy, verify keeps that copy.
		_ = r.store.verify(r.id)
	}
	fresh, err := r.again()
	if err != nil {
		return 0, err
	}
	r.close()
	r.leafFile = fresh
	return r.store.leaves.read(fresh, b, at)
}
