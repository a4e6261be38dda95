package dp

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
)

// A Source draws samples and noise from an AES-256-CTR key stream. Create one with Secret or
// Seeded. It is not safe for concurrent use.
type Source struct {
	stream cipher.Stream
	buffer [4096]byte
	unread []byte // the unused tail of buffer
	cover  *cover // sampling table for the last standard deviation used
}

// Secret returns a Source whose key comes from the operating system's secure random number
// generator.
func Secret() *Source {
	var key [32]byte
	rand.Read(key[:])
	return newSource(key)
}

// Seeded returns a deterministic Source, which draws the same numbers on every machine. It provides
// no privacy and is only for simulations and tests.
func Seeded(seed uint64) *Source {
	return newSource(sha256.Sum256(binary.LittleEndian.AppendUint64([]byte("choir dp"), seed)))
}

func newSource(key [32]byte) *Source {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err) // unreachable: the key has a valid size
	}
	return &Source{stream: cipher.NewCTR(block, make([]byte, aes.BlockSize))}
}

// Poisson selects each index from 0 to n-1 independently, and returns the selected indices in
// ascending order. It reuses the memory of the last argument, which may be nil. The selection
// probability is the given rate, rounded down to a multiple of 2^-63. Each index consumes 64 bits
// of the random stream, regardless of the rate.
func (s *Source) Poisson(n int, rate float64, into []int32) []int32 {
	var threshold uint64
	if rate > 0 {
		threshold = uint64(min(rate, 1) * 0x1p63)
	}
	into = into[:0]
	for i := range n {
		if s.word()>>1 < threshold {
			into = append(into, int32(i))
		}
	}
	return into
}

// word returns 64 uniformly random bits.
func (s *Source) word() uint64 {
	if len(s.unread) < 8 {
		clear(s.buffer[:])
		s.stream.XORKeyStream(s.buffer[:], s.buffer[:])
		s.unread = s.buffer[:]
	}
	w := binary.LittleEndian.Uint64(s.unread)
	s.unread = s.unread[8:]
	return w
}
