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

// bbolt maps its file into memory and trusts it. A flipped bit in a page's header or in the list of
// free pages can crash the process, make it loop forever or let the next import overwrite rows.
// checkPages reads the file in bbolt's layout, checks every bound, and refuses a damaged file
// before bbolt opens it. It does not look at values: each is sealed and verified when it is read.
func checkPages(path string) error {
	return checkPagesBy(path, func(f io.ReaderAt) io.ReaderAt { return f })
}

// checkPagesBy is checkPages with another reader for the file.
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
			return damagef("page %d is neither used nor free", id)
		}
	}
	return nil
}

// Layout of a bbolt file (version 2), in the machine's byte order.
const (
	pageHeader  = 16 // id 8, flags 2, count 2, overflow 4
	pageElement = 16
	flagBranch  = 0x01
	flagLeaf    = 0x02
	flagFree    = 0x10
	metaBytes   = 64
	metaMagic   = 0xED0CDAED
)

type pageChecker struct {
	f    io.ReaderAt
	size uint64 // of a page
	seen []bool // by page
	// damage that the meta page shows. With a flipped bit there, bbolt would use the other one, and
	// silently lose the last bbolt transaction.
	metaDamage error
	// bits by which the id in a page's header may be wrong
	tolerance int
}

// newestMeta reads both meta pages and uses the one that bbolt would use.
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
				c.metaDamage = damagef("it has %d bytes, want %d pages of %d; its end is missing",
					length, high, size)
			} else if flipped {
				c.metaDamage = damagef("a bit has flipped in page %d", at/size)
			}
			c.seen[0], c.seen[1] = true, true
		}
	}
	if c == nil {
		return nil, 0, 0, damagef("neither of its first two pages is valid")
	}
	return c, root, free, nil
}

// page reads a page and its overflow. It refuses one that was read before.
func (c *pageChecker) page(id uint64) ([]byte, error) {
	high := uint64(len(c.seen))
	if id >= high {
		return nil, damagef("there is a reference to page %d of %d", id, high)
	}
	p := make([]byte, c.size)
	if _, err := c.f.ReadAt(p, int64(id*c.size)); err != nil {
		return nil, fmt.Errorf("read page %d: %w", id, err)
	}
	more := uint64(binary.NativeEndian.Uint32(p[12:]))
	if bits.OnesCount64(binary.NativeEndian.Uint64(p)^id) > c.tolerance || more >= high-id {
		return nil, damagef("page %d has a wrong header", id)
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

// bucket checks a tree from its root page.
func (c *pageChecker) bucket(root uint64) error {
	var last []byte
	return c.tree(root, nil, &last)
}

// tree checks a page and the pages below it. Keys must not be below low, and must be above last,
// the largest key so far, which is nil before the first.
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

// leaf checks a leaf page. The page of a small bucket is a value in its parent.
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

// nested checks the bucket that a value describes.
func (c *pageChecker) nested(value []byte) error {
	if len(value) < 16 {
		return damagef("a bucket is cut")
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return c.bucket(root)
	}
	p := value[16:]
	if len(p) < pageHeader || flags(p) != flagLeaf {
		return damagef("a bucket is cut")
	}
	var last []byte
	return c.leaf(p, nil, &last)
}

// keyOf returns the key of element i. Its position and length are side by side, at an offset in the
// element.
func keyOf(p []byte, i, offset int) ([]byte, error) {
	e := pageHeader + pageElement*i
	if e+pageElement > len(p) {
		return nil, damagef("the end of a page is missing")
	}
	at := uint64(e) + uint64(binary.NativeEndian.Uint32(p[e+offset:]))
	end := at + uint64(binary.NativeEndian.Uint32(p[e+offset+4:]))
	if end > uint64(len(p)) {
		return nil, damagef("a key lies outside its page")
	}
	return p[at:end], nil
}

// valueOf returns what follows the key in a leaf.
func valueOf(p []byte, i, key int) ([]byte, error) {
	e := pageHeader + pageElement*i
	at := uint64(e) + uint64(binary.NativeEndian.Uint32(p[e+4:])) + uint64(key)
	end := at + uint64(binary.NativeEndian.Uint32(p[e+12:]))
	if end > uint64(len(p)) {
		return nil, damagef("a value lies outside its page")
	}
	return p[at:end], nil
}

// freelist checks that no page in the list of free pages is used.
func (c *pageChecker) freelist(id uint64) error {
	p, err := c.page(id)
	if err != nil {
		return err
	}
	ids, n := p[pageHeader:], uint64(count(p))
	if n == 0xFFFF { // the count did not fit
		n, ids = binary.NativeEndian.Uint64(ids), ids[8:]
	}
	if flags(p) != flagFree || n > uint64(len(ids)/8) {
		return damagef("the end of the list of free pages is missing")
	}
	for i := range n {
		free := binary.NativeEndian.Uint64(ids[8*i:])
		if free >= uint64(len(c.seen)) || c.seen[free] {
			return damagef("page %d is both used and free", free)
		}
		c.seen[free] = true
	}
	return nil
}
