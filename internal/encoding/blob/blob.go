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
	var second []byte
	var beside sync.WaitGroup
	whole, unit := Leaves{length: uint64(len(body))}, leavesAtOnce()*LeafBytes
	if half := len(body) / unit / 2 * unit; half > 0 {
		rest := body[half:]
		beside.Go(func() { second = appendSums(nil, rest) })
		body = body[:half]
	}
	first := appendSums(nil, body)
	beside.Wait()
	whole.sums = append(first, second...)
	return whole.ID()
}

func appendSumsSerially(sums, body []byte) []byte {
	for leaf := range slices.Chunk(body, LeafBytes) {
		sum := sha256.Sum256(leaf)
		sums = append(sums, sum[:]...)
	}
	return sums
}

// Leaves computes a blob's id incrementally, without holding the whole blob in memory. The zero
// value represents an empty blob.
type Leaves struct {
	length uint64
	sums   []byte
}

// Add hashes the next leaves. Every leaf except the blob's last must be LeafBytes long. Some
// processors hash eight leaves almost as quickly as one.
func (l *Leaves) Add(leaves []byte) {
	l.length += uint64(len(leaves))
	l.sums = appendSums(l.sums, leaves)
}

// ID returns the id of the blob formed by the leaves added so far.
func (l *Leaves) ID() [32]byte {
	var w canon.Writer
	w.String("choir/blob/v1")
	w.Uint(l.length)
	w.Fixed(l.sums)
	return sha256.Sum256(w.Buf)
}
