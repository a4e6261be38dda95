package secagg

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"slices"

	"golang.org/x/crypto/chacha20"
)

// Cipher is the stream cipher that expands a key into a mask.
type Cipher uint8

// The supported ciphers. On processors without AES instructions, Go's AES is slow and not
// constant-time.
const (
	AES      Cipher = iota // AES-256 in counter mode
	ChaCha20               // RFC 8439
)

func (c Cipher) check() error {
	if c > ChaCha20 {
		return fmt.Errorf("unknown cipher %d", c)
	}
	return nil
}

// streams returns the key streams of a key, by their number. Each must be used only once.
func (c Cipher) streams(key []byte) func(number uint64) cipher.Stream {
	if c == ChaCha20 {
		key := slices.Clone(key)
		return func(number uint64) cipher.Stream {
			nonce := binary.BigEndian.AppendUint64(make([]byte, 4, chacha20.NonceSize), number)
			return must(chacha20.NewUnauthenticatedCipher(key, nonce))
		}
	}
	block := must(aes.NewCipher(key))
	return func(number uint64) cipher.Stream {
		var counter [aes.BlockSize]byte
		binary.BigEndian.PutUint64(counter[:], number)
		return cipher.NewCTR(block, counter[:])
	}
}

// zeros is a buffer of zero bytes, and must never be modified. Encrypting it with a stream cipher
// yields the raw key stream.
var zeros [8 * chunkLength]byte

// A mask is a stream of pseudorandom values that covers all sections of an input and the input's
// checksum. It can be applied only once.
type mask struct {
	// streams returns stream 1 + i for a tile that is section i, and stream 0 for all other sections.
	streams  func(number uint64) cipher.Stream
	check    uint64
	subtract bool
}

func (v *View) newMask(secret []byte, subtract bool, purpose string, members ...int) mask {
	key := derive(secret, v.digest, 32+16, purpose, members...)
	defer clear(key)
	check := reduce(le.Uint64(key[40:]), le.Uint64(key[32:]))
	return mask{v.layout.Cipher.streams(key[:32]), check, subtract}
}

// ownMask returns the mask that only this member adds. If subtract is true, it returns the negated
// mask.
func (v *View) ownMask(seed []byte, member int, subtract bool) mask {
	return v.newMask(seed, subtract, "own mask", member)
}

// pairMask returns the pairwise mask that a member applies for a peer. The member with the lower
// index adds the mask, and the other subtracts it.
func (v *View) pairMask(secret []byte, member, peer int) mask {
	return v.newMask(secret, member > peer, "pair mask", min(member, peer), max(member, peer))
}

// lanes is the number of masks that are added to an input in one pass over its values. Masks are
// batched for speed: with a separate pass for each mask, adding a mask would take as long as
// generating it with AES.
const lanes = 4

// masker applies masks to a vector, one chunk at a time. Chunks must be passed in order.
type masker struct {
	plus, minus []cipher.Stream
	check       uint64 // the masks' total contribution to the checksum
	streams     [lanes][8 * chunkLength]byte
}

func newMasker(masks []mask) *masker {
	m := new(masker)
	for _, k := range masks {
		m.check = addCheck(m.check, k.check, k.subtract)
		if k.subtract {
			m.minus = append(m.minus, k.streams(0))
		} else {
			m.plus = append(m.plus, k.streams(0))
		}
	}
	return m
}

// apply masks the next chunk of values in place. Only the low `bits` bits of each result are
// meaningful. Each value consumes four bytes of every mask's key stream, or eight bytes if `bits`
// exceeds 32.
func (m *masker) apply(numbers []int64, bits int) {
	size, add := 4, m.add32
	if bits > 32 {
		size, add = 8, m.add64
	}
	for streams := range slices.Chunk(m.plus, lanes) {
		m.fill(streams, size*len(numbers))
		add(numbers, 1)
	}
	for streams := range slices.Chunk(m.minus, lanes) {
		m.fill(streams, size*len(numbers))
		add(numbers, -1)
	}
}

func (m *masker) fill(streams []cipher.Stream, size int) {
	for i := range lanes {
		if i < len(streams) {
			streams[i].XORKeyStream(m.streams[i][:size], zeros[:size])
		} else {
			clear(m.streams[i][:size])
		}
	}
}

func (m *masker) add32(numbers []int64, sign int64) {
	s := &m.streams
	for i := range numbers {
		// The AND does not change the offset, but lets the compiler omit the bounds checks below.
		at := 4 * i & (4*chunkLength - 4)
		numbers[i] += sign * int64(le.Uint32(s[0][at:at+4])+le.Uint32(s[1][at:at+4])+
			le.Uint32(s[2][at:at+4])+le.Uint32(s[3][at:at+4]))
	}
}

func (m *masker) add64(numbers []int64, sign int64) {
	s := &m.streams
	for i := range numbers {
		at := 8 * i & (8*chunkLength - 8)
		numbers[i] += sign * int64(le.Uint64(s[0][at:at+8])+le.Uint64(s[1][at:at+8])+
			le.Uint64(s[2][at:at+8])+le.Uint64(s[3][at:at+8]))
	}
}

// maskInput applies the masks to a member's input, and appends the result to dst as an encoded Sum.
func (v *View) maskInput(dst []byte, member int, masks []mask, in Input) ([]byte, error) {
	start, size := len(dst), v.layout.Size()
	dst = slices.Grow(dst, size)[:start+size]
	data := dst[start+v.layout.headerSize():]
	m, checker, buffer := newMasker(masks), v.newChecker(), make([]int64, chunkLength)
	defer clear(buffer)
	var err error
	if checker.word, err = v.maskTiles(data, masks, in); err != nil {
		clear(dst[start:])
		return nil, err
	}
	for c := range v.layout.chunks() {
		if c.Tile {
			continue
		}
		numbers := buffer[:c.Length]
		clear(numbers)
		err := in(c.section, c.offset, numbers)
		if err == nil && !c.Modular && !c.fits(numbers) {
			err = fmt.Errorf("a value in section %d does not fit in %d bits", c.section, c.Bits)
		}
		if err != nil {
			clear(dst[start:])
			return nil, err
		}
		checker.add(numbers, c.Signed)
		m.apply(numbers, c.Bits)
		c.pack(data[c.from:c.to], numbers)
	}
	s := Sum{view: v.digest, members: Set(0).With(member), layout: v.layout}
	s.check = addCheck(checker.word, m.check, false)
	// Write the header into the space that was reserved for it in dst, before the masked values.
	s.appendHeader(dst[:start])
	return dst, nil
}
