package engine

import (
	"bytes"

	"choir.example/privacy/seal"

	"go.etcd.io/bbolt"
)

// maxFlippedBytes is the length of the longest bytes in which a flipped bit is searched for. The
// time grows with its square: a page of the index of keys has 16 kB, and takes a second.
const maxFlippedBytes = 64 << 10

// flipBack flips each bit of b in turn until sound returns true, and reports whether it did.
// Otherwise b is as before.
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

// openFlipped opens sealed bytes in which one bit has flipped. The seal tells which one. It is for
// the small parts on which many rows depend.
func openFlipped(box *seal.Box, place, sealed []byte) (plain []byte, ok bool) {
	if len(sealed) > maxFlippedBytes || bytes.Contains(sealed, make([]byte, 16)) { // wiped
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

// readFlipped is readBlob for a blob in which a bit has flipped.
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
