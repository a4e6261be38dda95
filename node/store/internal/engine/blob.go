package engine

import (
	"encoding/binary"
	"errors"
	"slices"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/platform/diskspace"
	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// blob refers to a piece of encrypted data in the file: either the rows of a block or a named
// value. Each blob has its own encryption key, which is stored only in the table's index (the
// directory). A blob is immutable, and is deleted when it is no longer referenced.
//
// Each blob has its own bbolt bucket. In a shared bucket, blobs would share pages, and bbolt would
// copy the neighbouring blobs whenever one is added or deleted.
type blob struct {
	id   uint64 // 0 means no blob
	key  [keyBytes]byte
	born uint64 // version of the first State that contains the blob; not persisted
}

// blobKey is the only bbolt key in a blob's bucket.
var blobKey = []byte{0}

func numberKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// blobPlace returns the associated data for the authenticated encryption of a blob. It contains the
// blob's id, so the ciphertext cannot be decrypted under any other id.
func blobPlace(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte("blob|"), id) }

func (b blob) encode(w *canon.Writer) {
	w.Uint(b.id)
	w.Fixed(b.key[:])
}

func decodeBlob(r *canon.Reader) blob {
	b := blob{id: r.Uint()}
	copy(b.key[:], r.Fixed(keyBytes))
	return b
}

// sealBlob encrypts plain under a new key, and returns the new blob and its ciphertext.
func (db *DB) sealBlob(plain []byte) (blob, []byte, error) {
	b := blob{id: db.lastBlob.Add(1), key: [keyBytes]byte(db.box.NewKey())}
	box, err := db.box.Under(b.key[:])
	if err != nil {
		return blob{}, nil, err
	}
	return b, box.Seal(blobPlace(b.id), plain), nil
}

// unsealBlob appends the plaintext of a blob to dst.
func (db *DB) unsealBlob(dst []byte, b blob, sealed []byte) ([]byte, error) {
	box, err := db.box.Under(b.key[:])
	if err != nil {
		return nil, err
	}
	return box.AppendOpen(dst, blobPlace(b.id), sealed)
}

// mappedBytes limits the memory used by the memory-mapped file. Each time this many bytes have been
// read, the file's pages are released from memory.
const mappedBytes = 4 << 20

// readBlob appends the plaintext of a blob to dst. If the blob is damaged or missing, the error is
// seal.ErrSealed.
func (db *DB) readBlob(dst []byte, b blob) (plain []byte, err error) {
	if sealed := db.unsavedBlob(b.id); sealed != nil {
		return db.unsealBlob(dst, b, sealed)
	}
	err = db.view(func(btx *bbolt.Tx) error {
		in := btx.Bucket(bucketBlobs).Bucket(numberKey(b.id))
		if in == nil {
			return seal.ErrSealed
		}
		plain, err = db.unsealBlob(dst, b, in.Get(blobKey))
		return err
	})
	if err == nil && db.mapped.Add(int64(len(plain)-len(dst))) >= mappedBytes {
		db.mapped.Store(0)
		db.releasePages()
	}
	return plain, err
}

// releasePages drops the pages of the memory-mapped file from the process's resident memory. See
// releaseMapping.
func (db *DB) releasePages() {
	_ = db.view(func(btx *bbolt.Tx) error {
		releaseMapping(btx)
		return nil
	})
}

func putBlob(btx *bbolt.Tx, id uint64, sealed []byte) error {
	all := btx.Bucket(bucketBlobs)
	// Blobs are written in the order of their ids, so bbolt can fill its pages almost completely.
	all.FillPercent = 0.95
	in, err := all.CreateBucket(numberKey(id))
	if err != nil {
		return err
	}
	return in.Put(blobKey, sealed)
}

// deleteBlobs deletes blobs from the file, ignoring any that do not exist.
func deleteBlobs(btx *bbolt.Tx, ids []uint64) error {
	// Deleting a blob reads its first page. Linux then maps faultAround bytes of the file into
	// memory. The loop below uses this constant to estimate the mapped memory, and releases that
	// memory periodically.
	const faultAround = 64 << 10
	for i, id := range ids {
		err := btx.Bucket(bucketBlobs).DeleteBucket(numberKey(id))
		if err != nil && !errors.Is(err, berrors.ErrBucketNotFound) {
			return err
		}
		if (i+1)%(mappedBytes/faultAround) == 0 {
			releaseMapping(btx)
		}
	}
	return nil
}

// retiredBlob is a blob that is waiting to be deleted. It is referenced by every State whose
// version is in the range [born, died). It must be kept while any such State is in use.
type retiredBlob struct{ id, born, died uint64 }

// retire queues blobs for deletion.
func (db *DB) retire(blobs ...retiredBlob) {
	db.pins.Lock()
	defer db.pins.Unlock()
	db.retired = append(db.retired, blobs...)
}

// takeGarbage removes at most n blobs from the deletion queue, and returns their ids. The caller
// must delete these blobs, or queue them again with retireUnused. A blob stays queued while a
// snapshot or the saved state still references it. An unreferenced blob that was never written to
// the file is simply discarded, and its id is not returned.
func (db *DB) takeGarbage(n int) (ids []uint64) {
	db.pins.Lock()
	defer db.pins.Unlock()
	db.retired = slices.DeleteFunc(db.retired, func(r retiredBlob) bool {
		unsaved := db.unsaved[r.id] != nil
		if len(ids) == n && !unsaved || r.born <= db.saved && db.saved < r.died {
			return false
		}
		for sn := range db.snapshots {
			if r.born <= sn.state.version && sn.state.version < r.died {
				return false
			}
		}
		if unsaved {
			delete(db.unsaved, r.id)
		} else {
			ids = append(ids, r.id)
		}
		return true
	})
	return ids
}

// retireUnused queues blobs for deletion. The caller must ensure that no snapshot references them.
func (db *DB) retireUnused(ids []uint64) {
	for _, id := range ids {
		db.retire(retiredBlob{id: id})
	}
}

// Maximum numbers of blobs to delete in one bbolt transaction.
const (
	fewBlobs  = 8 // limit for a transaction that also writes other data
	manyBlobs = 1024
)

// collect deletes unreferenced blobs and then shrinks the file. It does nothing unless at least
// `minimum` blobs can be deleted. If the disk is too full for the deletion, the remaining blobs
// stay queued for a later call.
func (db *DB) collect(minimum int) error {
	ids := db.takeGarbage(manyBlobs)
	if len(ids) < minimum {
		db.retireUnused(ids)
		return nil
	}
	for ; len(ids) > 0; ids = db.takeGarbage(manyBlobs) {
		err := db.update(func(btx *bbolt.Tx) error { return deleteBlobs(btx, ids) })
		if err != nil {
			db.retireUnused(ids)
			return onlyIf(!diskspace.IsFull(err), err)
		}
	}
	return db.shrink()
}

// checkBlobs returns an error if a blob that st references is missing from the file. It also queues
// all unreferenced blobs for deletion, because they are left over from an interrupted operation.
func (db *DB) checkBlobs(btx *bbolt.Tx, st *State) error {
	var needed, unused []uint64
	for e := range st.entries() {
		if id := e.content().id; id != 0 {
			needed = append(needed, id)
		}
	}
	slices.Sort(needed)
	err := btx.Bucket(bucketBlobs).ForEach(func(k, v []byte) error {
		if len(k) != 8 || v != nil {
			return damagef("a block has a malformed name")
		}
		id := binary.BigEndian.Uint64(k)
		if len(needed) > 0 && needed[0] == id {
			needed = needed[1:]
		} else {
			unused = append(unused, id)
		}
		db.lastBlob.Store(max(db.lastBlob.Load(), id))
		return nil
	})
	if err == nil && len(needed) > 0 {
		return damagef("block %d is missing", needed[0])
	}
	db.retireUnused(unused)
	return err
}
