package secagg

import (
	"crypto/cipher"
	"math/bits"
)

// The check word of numbers x is the sum of r[i]·x[i] modulo a prime, with public coefficients r
// that follow from the view. It is linear, so the check words of the inputs add up to that of their
// sum over the integers. A sum that wrapped, or that kept a part of a mask, has another one.
//
// A prime, because modulo 2^64 a wrap of 64 bits would vanish, and two flipped top bits would
// cancel. No coefficient is zero, so a single wrap or flipped bit is always found.
//
// Each node's check word has masks of its own, uniform modulo the prime. So the coordinator learns
// only the check word of the sum. It is no defence against a node that lies about its input.
const prime = 1<<61 - 1

// reduce returns hi·2^64 + lo modulo the prime, in which 2^61 is 1.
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

// checker computes a check word over chunks, which must come in order.
type checker struct {
	coefficients cipher.Stream
	word         uint64
	buffer       [8 * chunkLength]byte
}

func (v *View) newChecker() *checker {
	key := digest("check", v.digest[:])
	return &checker{coefficients: v.layout.Cipher.stream(key[:])}
}

func (c *checker) add(numbers []int64, signed bool) {
	stream := c.buffer[:8*len(numbers)]
	c.coefficients.XORKeyStream(stream, zeros[:len(stream)])
	sign := uint64(flag(signed))
	var low, middle, high, carry uint64 // the sum, reduced only at the end
	for i, x := range numbers {
		r := le.Uint64(stream[8*i:])>>4 + 1 // 1 to 2^60
		hi, lo := bits.Mul64(r, uint64(x))
		// A negative number was taken as x + 2^64, so take r·2^64 away again.
		hi += (prime - r) & -(uint64(x) >> 63 & sign)
		low, carry = bits.Add64(low, lo, 0)
		middle, carry = bits.Add64(middle, hi, carry)
		high += carry
	}
	c.word = addCheck(c.word, reduce(reduce(high, middle), low), false)
}
