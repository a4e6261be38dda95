// Package blob names bulk data, such as models and updates, by a hash of its content. Coordinators
// store blobs under these ids, and a node that fetches one checks that it got the right bytes.
package blob

import (
	"crypto/sha256"
	"slices"
	"sync"

	"choir.example/internal/encoding/canon"
)

// LeafBytes is the size of each leaf of a blob, except that the last one may be shorter.
const LeafBytes = 1 << 20

// ID is the SHA-256 of the blob's manifest: its length, then the SHA-256 of each leaf.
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

// Leaves computes the id of a blob that is not in memory at once. The zero value is an empty blob.
type Leaves struct {
	length uint64
	sums   []byte
}

// Add appends a leaf.
func (l *Leaves) Add(leaf []byte) {
	sum := sha256.Sum256(leaf)
	l.length, l.sums = l.length+uint64(len(leaf)), append(l.sums, sum[:]...)
}

// ID returns the id of the leaves so far.
func (l *Leaves) ID() [32]byte {
	var w canon.Writer
	w.String("choir/blob/v1")
	w.Uint(l.length)
	w.Fixed(l.sums)
	return sha256.Sum256(w.Buf)
}
