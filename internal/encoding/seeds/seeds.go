// Package seeds derives the many seeds that an experiment needs from a single one. Each use of
// random numbers gets its own, and gets the same one on every machine and in every deployment.
package seeds

import (
	"crypto/sha256"
	"encoding/binary"

	"choir.example/internal/encoding/canon"
)

// Derive returns the seed for one use: the first eight bytes of SHA-256 over a domain string, the
// parent seed, a name (of a job or a node) and a number (of a round). Seeds are not secret, so they
// must not protect anything.
func Derive(domain string, parent uint64, name string, number uint64) uint64 {
	var w canon.Writer
	w.String(domain)
	w.Uint(parent)
	w.String(name)
	w.Uint(number)
	sum := sha256.Sum256(w.Buf)
	return binary.BigEndian.Uint64(sum[:8])
}
