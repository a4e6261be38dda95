package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
	"math/bits"
	"os"
)

// checkPages validates the page structure of a bbolt file before bbolt opens it. It does not check
// the stored values, which are authenticated when they are decrypted.
//
// The check is needed because bbolt trusts the file. A flipped bit in a page header or in the free
// list could crash the process, cause an infinite loop or let the next import overwrite rows.
func checkPages(path string) error {
	return checkPagesBy(path, func(f io.ReaderAt) io.ReaderAt { return f })
}

// checkPagesBy is like checkPages, but lets the caller wrap the file's reader, for example to limit
// the read rate. The callback (through) returns the wrapped reader.
func checkPagesBy(path string, through func(io.ReaderAt) io.ReaderAt) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	c, root, free, err := newestMeta(through(f), uint64(info.Size()))
	if err != nil {
		return err
	}
	if c.metaDamage != nil {
		return c.metaDamage
	}
	if err := c.bucket(root); err != nil {
		return err
	}
	if err := c.freelist(free); err != nil {
		return err
	}
	for id, seen := range c.seen {
		if !seen {
			return damagef("page %d is neither in use nor in the list of free pages", id)
		}
	}
	return nil
}

// Constants of the bbolt file format, version 2. Numbers are stored in native byte order.
const (
	pageHeader  = 16 // size in bytes: 8 (id) + 2 (flags) + 2 (count) + 4 (overflow)
	pageElement = 16
	flagBranch  = 0x01
	flagLeaf    = 0x02
	flagFree    = 0x10
	metaBytes   = 64
	metaMagic   = 0xED0CDAED
)

type pageChecker struct {
	f    io.ReaderAt
	size uint64 // page size in bytes
	seen []bool // whether each page has been visited, indexed by page id
	// metaDamage describes any damage that was found in the newer of bbolt's two meta pages. Even
	// one flipped bit in that page must be reported. Otherwise bbolt would fall back to the older
	// meta page and silently lose the last transaction.
	metaDamage error
	// Each page stores its own id in its header. `tolerance` is the number of bits in which the
	// stored id may differ from the expected id.
	tolerance int
}

// newestMeta reads both of bbolt's meta pages and selects the newer one. It returns a pageChecker
// for the file, the id of the root page, and the id of the page that lists the free pages.
func newestMeta(f io.ReaderAt, length uint64) (c *pageChecker, root, free uint64, err error) {
	var newest uint64
	for _, size := range []uint64{1 << 12, 1 << 13, 1 << 14, 1 << 15, 1 << 16} {
		for at := uint64(0); at <= size; at += size {
			m := make([]byte, metaBytes)
			if _, err := f.ReadAt(m, int64(at+pageHeader)); err != nil {
				continue
			}
			number := func(i int) uint64 { return binary.NativeEndian.Uint64(m[i:]) }
			valid := func() bool {
				sum := fnv.New64a()
				sum.Write(m[:metaBytes-8])
				return binary.NativeEndian.Uint32(m) == metaMagic && number(56) == sum.Sum64()
			}
			flipped := !valid()
			if flipped && (bits.OnesCount32(binary.NativeEndian.Uint32(m)^metaMagic) > 1 ||
				!flipBack(m, valid)) {
				continue
			}
			high, tx := number(40), number(48)
			if uint64(binary.NativeEndian.Uint32(m[8:])) != size || c != nil && tx <= newest {
				continue
			}
			c = &pageChecker{f: f, size: size, seen: make([]bool, max(2, min(high, length/size)))}
			root, free, newest = number(16), number(32), tx
			if high < 3 || high > length/size {
				c.metaDamage = damagef("it is truncated to %d bytes; expected %d pages of %d bytes",
					length, high, size)
			} else if flipped {
				c.metaDamage = damagef("page %d has a flipped bit", at/size)
			}
			c.seen[0], c.seen[1] = true, true
		}
	}
	if c == nil {
		return nil, 0, 0, damagef("neither of the two header pages is valid")
	}
	return c, root, free, nil
}

// page reads a page together with its overflow pages, and marks them as visited. It returns an
// error if any of these pages has been visited before.
func (c *pageChecker) page(id uint64) ([]byte, error) {
	high := uint64(len(c.seen))
	if id >= high {
		return nil, damagef("page %d is referenced, but there are only %d pages", id, high)
	}
	p := make([]byte, c.size)
	if _, err := c.f.ReadAt(p, int64(id*c.size)); err != nil {
		return nil, fmt.Errorf("read page %d: %w", id, err)
	}
	more := uint64(binary.NativeEndian.Uint32(p[12:]))
	if bits.OnesCount64(binary.NativeEndian.Uint64(p)^id) > c.tolerance || more >= high-id {
		return nil, damagef("page %d has an invalid header", id)
	}
	for i := id; i <= id+more; i++ {
		if c.seen[i] {
			return nil, damagef("page %d is used twice", i)
		}
		c.seen[i] = true
	}
	if more == 0 {
		return p, nil
	}
	p = make([]byte, (1+more)*c.size)
	if _, err := c.f.ReadAt(p, int64(id*c.size)); err != nil {
		return nil, fmt.Errorf("read page %d: %w", id, err)
	}
	return p, nil
}

func flags(page []byte) uint16 { return binary.NativeEndian.Uint16(page[8:]) }
func count(page []byte) int    { return int(binary.NativeEndian.Uint16(page[10:])) }

// bucket checks the B+tree of a bucket, given its root page.
func (c *pageChecker) bucket(root uint64) error {
	var last []byte
	return c.tree(root, nil, &last)
}

// tree checks a B+tree page and its descendants. Every key must be at least the given lower bound
// (low). Keys must also be in increasing order: *last holds the largest key seen so far, and is nil
// at the start.
func (c *pageChecker) tree(id uint64, low []byte, last *[]byte) error {
	p, err := c.page(id)
	if err != nil {
		return err
	}
	if flags(p) == flagLeaf {
		return c.leaf(p, low, last)
	}
	if flags(p) != flagBranch || count(p) == 0 {
		return damagef("page %d has an unknown type", id)
	}
	for i := range count(p) {
		key, err := keyOf(p, i, 0)
		if err != nil {
			return err
		}
		if bytes.Compare(key, low) < 0 || bytes.Compare(key, *last) <= 0 {
			return damagef("the keys of page %d are not in order", id)
		}
		if err := c.tree(binary.NativeEndian.Uint64(p[pageHeader+pageElement*i+8:]), key,
			last); err != nil {
			return err
		}
		if bytes.Compare(*last, key) < 0 {
			return damagef("page %d refers to an empty page", id)
		}
	}
	return nil
}

// leaf checks the elements of the leaf page p. The page may belong to an inline bucket, which is a
// small bucket that bbolt stores inside its parent.
func (c *pageChecker) leaf(p, low []byte, last *[]byte) error {
	for i := range count(p) {
		key, err := keyOf(p, i, 4)
		if err != nil {
			return err
		}
		if len(key) == 0 || bytes.Compare(key, low) < 0 || bytes.Compare(key, *last) <= 0 {
			return damagef("the keys of a page are not in order")
		}
		*last = key
		value, err := valueOf(p, i, len(key))
		if err != nil {
			return err
		}
		switch kind := binary.NativeEndian.Uint32(p[pageHeader+pageElement*i:]); kind {
		case 0:
		case 1:
			if err := c.nested(value); err != nil {
				return err
			}
		default:
			return damagef("a value has the unknown type %d", kind)
		}
	}
	return nil
}

// nested checks a bucket that is nested in another bucket. `value` holds the bytes that the parent
// bucket stores for it.
func (c *pageChecker) nested(value []byte) error {
	if len(value) < 16 {
		return damagef("a bucket is truncated")
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return c.bucket(root)
	}
	p := value[16:]
	if len(p) < pageHeader || flags(p) != flagLeaf {
		return damagef("a bucket is truncated")
	}
	var last []byte
	return c.leaf(p, nil, &last)
}

// keyOf returns the key of element i of page p. Each element has a header that stores the key's
// position and length. The offset argument locates these two fields in the header: it is 0 for a
// branch page and 4 for a leaf page.
func keyOf(p []byte, i, offset int) ([]byte, error) {
	e := pageHeader + pageElement*i
	if e+pageElement > len(p) {
		return nil, damagef("a page is truncated")
	}
	at := uint64(e) + uint64(binary.NativeEndian.Uint32(p[e+offset:]))
	end := at + uint64(binary.NativeEndian.Uint32(p[e+offset+4:]))
	if end > uint64(len(p)) {
		return nil, damagef("a key lies outside its page")
	}
	return p[at:end], nil
}

// valueOf returns the value of element i of leaf page p. `key` is the length of the element's key,
// in bytes.
func valueOf(p []byte, i, key int) ([]byte, error) {
	e := pageHeader + pageElement*i
	at := uint64(e) + uint64(binary.NativeEndian.Uint32(p[e+4:])) + uint64(key)
	end := at + uint64(binary.NativeEndian.Uint32(p[e+12:]))
	if end > uint64(len(p)) {
		return nil, damagef("a value lies outside its page")
	}
	return p[at:end], nil
}

// freelist checks that no page in the free list is in use.
func (c *pageChecker) freelist(id uint64) error {
	p, err := c.page(id)
	if err != nil {
		return err
	}
	ids, n := p[pageHeader:], uint64(count(p))
	// If there are too many free pages for the header's 16-bit count, bbolt stores 0xFFFF there and
	// puts the real count in the first element.
	if n == 0xFFFF {
		n, ids = binary.NativeEndian.Uint64(ids), ids[8:]
	}
	if flags(p) != flagFree || n > uint64(len(ids)/8) {
		return damagef("the list of free pages is truncated")
	}
	for i := range n {
		free := binary.NativeEndian.Uint64(ids[8*i:])
		if free >= uint64(len(c.seen)) || c.seen[free] {
			return damagef("page %d is in use but also in the list of free pages", free)
		}
		c.seen[free] = true
	}
	return nil
}
