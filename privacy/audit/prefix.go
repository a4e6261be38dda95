package audit

import (
	"fmt"

	"golang.org/x/mod/sumdb/tlog"
)

// Prefix is an RFC 6962 consistency proof (section 2.1.2). It proves that a log starts with Size
// records whose Merkle root is Root.
//
// If the proof is valid, the holder of an older log head compares Root with that head. Equal roots
// prove that the log extends the head, and different roots prove a fork. Without Root, a fork could
// not be distinguished from an invalid proof.
type Prefix struct {
	Size uint64
	Root [32]byte
	Path [][32]byte
}

// ProvePrefix returns a proof that the first `size` records of l are a prefix of the log that h
// describes. h must be a log head of l.
func (l Log) ProvePrefix(size uint64, h Head) (Prefix, error) {
	if size == 0 || size > h.Size || h.Size > l.Size() {
		return Prefix{}, fmt.Errorf("cannot create a consistency proof for the first %d records: the "+
			"log head covers %d records, and the log has %d",
			size, h.Size, l.Size())
	}
	path, err := tlog.ProveTree(int64(h.Size), int64(size), l)
	if err != nil {
		return Prefix{}, fmt.Errorf("prove the first %d records: %w", size, err)
	}
	p := Prefix{Size: size}
	for _, hash := range path {
		p.Path = append(p.Path, hash)
	}
	p.Root, err = l.RootAt(size)
	return p, err
}

// Verify checks that the log that h describes starts with p.Size records, and that the Merkle root
// of those records is p.Root. It does not verify the signatures of the log head h.
func (p Prefix) Verify(h Head) error {
	if h.Size > maxLogSize {
		return fmt.Errorf("the log head has an invalid size of %d records", h.Size)
	}
	var path tlog.TreeProof
	for _, hash := range p.Path {
		path = append(path, hash)
	}
	// A size that overflows int64 becomes negative, which CheckTree rejects.
	if err := tlog.CheckTree(path, int64(h.Size), h.Root, int64(p.Size), p.Root); err != nil {
		return fmt.Errorf("invalid consistency proof for the first %d of %d records: %w",
			p.Size, h.Size, err)
	}
	return nil
}

// maxLogSize is the largest log size that can safely be passed to package tlog. With a larger size,
// that package loops forever.
const maxLogSize = 1 << 62
