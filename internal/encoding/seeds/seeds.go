// Package seeds derives independent random seeds from a single parent seed. Each use of random
// numbers gets its own seed, which is the same on every machine and in every deployment.
package seeds

import (
	"crypto/sha256"
	"encoding/binary"

	"choir.example/internal/encoding/canon"
)

// Derive returns the seed for one use of random numbers. The seed is the first eight bytes of the
// SHA-256 hash of a domain separation string, the parent seed, a name (such as a job or node name)
// and a number (such as a round number). Seeds are not secret, so they must not be used for
// security.
func Derive(domain string, parent uint64, name string, number uint64) uint64 {
	var w canon.Writer
	w.String(domain)
	w.Uint(parent)
	w.String(name)
	w.Uint(number)
	sum := sha256.Sum256(w.Buf)
	return binary.BigEndian.Uint64(sum[:8])
}
