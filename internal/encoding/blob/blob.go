// Package blob computes content hashes that identify bulk data, such as models and updates.
// Coordinators store blobs under these ids, and nodes use the ids to verify the blobs that they
// download. Use [ID] for a blob in memory, and [Leaves] to hash one incrementally.
package blob

import (
	"crypto/sha256"
	"slices"
	"sync"

	"choir.example/internal/encoding/canon"
)

// LeafBytes is the size of the chunks (leaves) in which a blob is hashed. The last leaf may be
// shorter.
const LeafBytes = 1 << 20

// ID returns the id of a blob. It is the SHA-256 hash of the blob's manifest, which lists the
// blob's length and the SHA-256 hash of each leaf.
func ID(body []byte) [32]byte {
	var first, second Leaves
	var beside sync.WaitGroup
	if half := len(body) / LeafBytes / 2 * LeafBytes; half > 0 {
		rest := body[half:]
		beside.Go(func() { second.addAll(rest) })
		body = body[:half]
	}
	first.addAll(body)
	beside.Wait()
	whole := Leaves{first.length + second.length, append(first.sums, second.sums...)}
	return whole.ID()
}

func (l *Leaves) addAll(body []byte) {
	for leaf := range slices.Chunk(body, LeafBytes) {
		l.Add(leaf)
	}
}

// Leaves computes a blob's id incrementally, without holding the whole blob in memory. The zero
// value represents an empty blob.
type Leaves struct {
	length uint64
	sums   []byte
}

// Add hashes the next leaf. Every leaf except the last must be LeafBytes long.
func (l *Leaves) Add(leaf []byte) {
	sum := sha256.Sum256(leaf)
	l.length, l.sums = l.length+uint64(len(leaf)), append(l.sums, sum[:]...)
}

// ID returns the id of the blob formed by the leaves added so far.
func (l *Leaves) ID() [32]byte {
	var w canon.Writer
	w.String("choir/blob/v1")
	w.Uint(l.length)
	w.Fixed(l.sums)
	return sha256.Sum256(w.Buf)
}
