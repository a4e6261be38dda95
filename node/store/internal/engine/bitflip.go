package engine

import (
	"bytes"

	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// maxFlippedBytes is the size of the largest ciphertext that is searched for a flipped bit. The
// search time is quadratic in the size: a 16 kB page of the key index takes about a second.
const maxFlippedBytes = 64 << 10

// flipBack tries to correct a single-bit error in b, and reports whether it succeeded. It flips
// each bit in turn until the `sound` callback reports that b is intact. On failure, b is unchanged.
func flipBack(b []byte, sound func() bool) bool {
	for i := range b {
		for bit := range 8 {
			b[i] ^= 1 << bit
			if sound() {
				return true
			}
			b[i] ^= 1 << bit
		}
	}
	return false
}

// openFlipped decrypts a ciphertext that has a single-bit error. It flips each bit in turn until
// authentication succeeds. This search is slow, so it is meant for small records on which many rows
// depend, such as the key file.
func openFlipped(box *seal.Box, place, sealed []byte) (plain []byte, ok bool) {
	// A run of zeros means that the data was wiped, so flipping one bit cannot repair it.
	if len(sealed) > maxFlippedBytes || bytes.Contains(sealed, make([]byte, 16)) {
		return nil, false
	}
	sealed, room := bytes.Clone(sealed), make([]byte, 0, len(sealed))
	ok = flipBack(sealed, func() bool {
		var err error
		plain, err = box.AppendOpen(room, place, sealed)
		return err == nil
	})
	return plain, ok
}

func openMaybeFlipped(box *seal.Box, place, sealed []byte, flipped bool) ([]byte, bool) {
	plain, err := box.Open(place, sealed)
	if err != nil && flipped {
		return openFlipped(box, place, sealed)
	}
	return plain, err == nil
}

// readFlipped is like readBlob but tries to correct a single-bit error.
func (db *DB) readFlipped(dst []byte, b blob) ([]byte, error) {
	var sealed []byte
	err := db.view(func(btx *bbolt.Tx) error {
		if in := btx.Bucket(bucketBlobs).Bucket(numberKey(b.id)); in != nil {
			sealed = bytes.Clone(in.Get(blobKey))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	box, err := db.box.Under(b.key[:])
	if err != nil {
		return nil, err
	}
	if plain, ok := openFlipped(box, blobPlace(b.id), sealed); ok {
		return append(dst, plain...), nil
	}
	return db.unsealBlob(dst, b, sealed)
}
