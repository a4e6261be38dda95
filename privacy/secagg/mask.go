package secagg

import (
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"slices"

	"golang.org/x/crypto/chacha20"
)

// Cipher is the stream cipher that expands a key into a mask.
type Cipher uint8

// Ciphers. Without AES instructions, Go's AES is slow and does not take constant time.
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

// stream starts at nonce and counter zero, as each key makes one stream.
func (c Cipher) stream(key []byte) cipher.Stream {
	if c == ChaCha20 {
		return must(chacha20.NewUnauthenticatedCipher(key, make([]byte, chacha20.NonceSize)))
	}
	return cipher.NewCTR(must(aes.NewCipher(key)), make([]byte, aes.BlockSize))
}

// zeros is only read. Encrypted, it gives a stream's own bytes.
var zeros [8 * chunkLength]byte

// A mask is pseudorandom numbers for a whole layout and its check word. It can be applied once.
type mask struct {
	stream   cipher.Stream
	check    uint64
	subtract bool
}

func (v *View) newMask(secret []byte, subtract bool, purpose string, members ...int) mask {
	key := derive(secret, v.digest, 32+16, purpose, members...)
	defer clear(key)
	check := reduce(le.Uint64(key[40:]), le.Uint64(key[32:]))
	return mask{v.layout.Cipher.stream(key[:32]), check, subtract}
}

// ownMask returns the mask that only one member adds, or its opposite.
func (v *View) ownMask(seed []byte, member int, subtract bool) mask {
	return v.newMask(seed, subtract, "own mask", member)
}

// pairMask returns the mask that a member applies for a peer. The lower of the two adds it, and
// the higher subtracts it.
func (v *View) pairMask(secret []byte, member, peer int) mask {
	return v.newMask(secret, member > peer, "pair mask", min(member, peer), max(member, peer))
}

// masker applies masks to the chunks of a layout, which must come in order.
type masker struct {
	masks  []mask
	buffer [8 * chunkLength]byte
}

func (m *masker) apply(c chunk, packed []byte) {
	stream := m.buffer[:len(packed)]
	for _, k := range m.masks {
		k.stream.XORKeyStream(stream, zeros[:len(stream)])
		if k.subtract {
			subPacked(packed, stream, c.tops)
		} else {
			addPacked(packed, stream, c.tops)
		}
	}
	c.trim(packed)
}

// applyCheck returns a check word with the masks applied.
func (m *masker) applyCheck(word uint64) uint64 {
	for _, k := range m.masks {
		word = addCheck(word, k.check, k.subtract)
	}
	return word
}

// maskInput appends a member's input to dst, as a Sum with masks applied.
func (v *View) maskInput(dst []byte, member int, masks []mask, in Input) ([]byte, error) {
	start, size := len(dst), v.layout.Size()
	dst = slices.Grow(dst, size)[:start+size]
	data := dst[start+v.layout.headerSize():]
	m, checker, buffer := &masker{masks: masks}, v.newChecker(), make([]int64, chunkLength)
	defer clear(buffer)
	for c := range v.layout.chunks() {
		numbers, packed := buffer[:c.Length], data[c.from:c.to]
		clear(numbers)
		err := in(c.section, c.offset, numbers)
		if err == nil && !c.pack(packed, numbers) {
			err = fmt.Errorf("a number of section %d does not fit in %d bits", c.section, c.Bits)
		}
		if err != nil {
			clear(dst[start:])
			return nil, err
		}
		checker.add(numbers, c.Signed)
		m.apply(c, packed)
	}
	s := Sum{view: v.digest, members: Set(0).With(member), layout: v.layout}
	s.check = m.applyCheck(checker.word)
	s.appendHeader(dst[:start]) // in place, before the data
	return dst, nil
}
