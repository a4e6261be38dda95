// Package blob names bulk data, such as models and updates, by a hash of its content. Coordinators
// store blobs under these ids, and a node that fetches one checks that it got the right bytes.
package blob

import (
	"crypto/sha256"
	"slices"

	"choir.example/internal/leaf/canon"
)

// LeafBytes is the size of each leaf of a blob, except that the last one may be shorter.
const LeafBytes = 1 << 20

// ID is the SHA-256 of the blob's manifest: its length, then the SHA-256 of each leaf.
func ID(body []byte) [32]byte {
	var w canon.Writer
	w.String("choir/blob/v1")
	w.Uint(uint64(len(body)))
	for leaf := range slices.Chunk(body, LeafBytes) {
		sum := sha256.Sum256(leaf)
		w.Fixed(sum[:])
	}
	return sha256.Sum256(w.Buf)
}
