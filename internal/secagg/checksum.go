package secagg

import (
	"crypto/cipher"
	"math/bits"
)

// prime is the modulus of the checksum (the "check word") that each masked input carries. The
// checksum of a vector x is the sum of r[i]·x[i] modulo prime. The coefficients r are public, and
// are derived from the group's agreed parameters (see View). The checksum is linear, so adding the
// inputs' checksums gives the checksum of the correct sum. A sum that overflowed, or that still
// contains part of a mask, has a different checksum.
//
// A modulus of 2^64 would miss a 64-bit overflow. It would also miss two flipped top bits, which
// would cancel each other. With a prime modulus and non-zero coefficients, a single overflow or
// flipped bit is always detected.
//
// Each node also masks its checksum, with masks that are uniform modulo the prime. The coordinator
// therefore learns only the checksum of the sum. The checksum does not protect against a Byzantine
// node that submits a false input.
const prime = 1<<61 - 1

// reduce returns hi·2^64 + lo modulo the prime, using 2^61 ≡ 1.
func reduce(hi, lo uint64) uint64 {
	x := lo&prime + lo>>61 + (hi<<3)&prime + hi>>58
	x = x&prime + x>>61
	return (x + (x+1)>>61) & prime
}

func addCheck(a, b uint64, subtract bool) uint64 {
	if subtract {
		b = prime - b
	}
	return reduce(0, a+b)
}

// checker computes the checksum of a vector, one chunk at a time. Chunks must be added in order.
type checker struct {
	coefficients cipher.Stream
	word         uint64
	buffer       [8 * chunkLength]byte
}

func (v *View) newChecker() *checker {
	key := digest("check", v.digest[:])
	return &checker{coefficients: v.layout.Cipher.streams(key[:])(0)}
}

func (c *checker) add(numbers []int64, signed bool) {
	stream := c.buffer[:8*len(numbers)]
	c.coefficients.XORKeyStream(stream, zeros[:len(stream)])
	sign := uint64(flag(signed))
	// low, middle and high hold a 192-bit sum, which is reduced modulo the prime only after the
	// loop.
	var low, middle, high, carry uint64
	for i, x := range numbers {
		r := le.Uint64(stream[8*i:])>>4 + 1 // pseudorandom coefficient from 1 to 2^60
		hi, lo := bits.Mul64(r, uint64(x))
		// The unsigned multiplication treated a negative x as x + 2^64. Correct the product by
		// subtracting r·2^64 modulo the prime.
		hi += (prime - r) & -(uint64(x) >> 63 & sign)
		low, carry = bits.Add64(low, lo, 0)
		middle, carry = bits.Add64(middle, hi, carry)
		high += carry
	}
	c.word = addCheck(c.word, reduce(reduce(high, middle), low), false)
}
