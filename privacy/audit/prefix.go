package audit

import (
	"fmt"

	"golang.org/x/mod/sumdb/tlog"
)

// Prefix shows which root the first records of a log have, by the consistency proof of RFC 6962,
// section 2.1.2. It names that root, so that it proves a fork as firmly as it proves none: a proof
// that merely fails shows nothing.
type Prefix struct {
	Size uint64
	Root [32]byte
	Path [][32]byte
}

// ProvePrefix returns the prefix of size records under a head of this log.
func (l Log) ProvePrefix(size uint64, h Head) (Prefix, error) {
	if size == 0 || size > h.Size || h.Size > l.Size() {
		return Prefix{}, fmt.Errorf("prove the first %d records under a head of %d in a log of %d",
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

// Verify checks that the log under a head begins with the prefix. It checks no signature.
func (p Prefix) Verify(h Head) error {
	if h.Size > maxLogSize {
		return fmt.Errorf("a head of %d records", h.Size)
	}
	var path tlog.TreeProof
	for _, hash := range p.Path {
		path = append(path, hash)
	}
	// A size above the range of int64 becomes negative, which CheckTree rejects.
	if err := tlog.CheckTree(path, int64(h.Size), h.Root, int64(p.Size), p.Root); err != nil {
		return fmt.Errorf("the first %d of %d records are not proved: %w", p.Size, h.Size, err)
	}
	return nil
}

// maxLogSize is the largest size for which the loops in tlog end.
const maxLogSize = 1 << 62
