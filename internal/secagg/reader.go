package secagg

import (
	"encoding/binary"
	"fmt"
)

// version is the version of the message format. It is the first byte of each stored or sent
// message. A signed message omits this byte if its signature already covers data that depends on
// the version.
const version = 1

var le = binary.LittleEndian

// reader decodes the fields of a message. If the message is too short, its methods return zeros,
// and the end method reports the error.
type reader struct {
	rest []byte
	bad  bool
}

// take returns the next n bytes without copying them, or nil if too few remain.
func (r *reader) take(n int) []byte {
	if r.bad || n < 0 || n > len(r.rest) {
		r.bad = true
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// uint reads a little-endian number of up to 8 bytes.
func (r *reader) uint(size int) uint64 {
	var b [8]byte
	copy(b[:], r.take(size))
	return le.Uint64(b[:])
}

func (r *reader) byte() int { return int(r.uint(1)) }

func (r *reader) set() Set { return Set(r.uint(8)) }

func (r *reader) hash() (h [32]byte) {
	copy(h[:], r.take(32))
	return h
}

// count reads the length of a list, which is encoded as an integer of `size` bytes. It checks that
// the rest of the message has at least itemSize bytes per list item, so that a short message cannot
// cause a large allocation.
func (r *reader) count(size, itemSize int) int {
	n := r.uint(size)
	r.require(n <= uint64(len(r.rest)/itemSize))
	if r.bad {
		return 0
	}
	return int(n)
}

func (r *reader) require(ok bool) { r.bad = r.bad || !ok }

// end returns an error if any read failed or if unread bytes remain.
func (r *reader) end(what string) error {
	if r.bad || len(r.rest) > 0 {
		return fmt.Errorf("malformed %s", what)
	}
	return nil
}

func flag(b bool) byte {
	if b {
		return 1
	}
	return 0
}
