package entropy

import (
	"math"
	"math/bits"
)

// A list of numbers below 2^63 begins with two bits that name its code. The reader knows its
// length.
const (
	packed = iota // a width in six bits; each number in that many bits
	rice          // k in unary; for each number x, x>>k in unary and its k low bits (Rice 1979)
	gamma         // k in unary; exponential Golomb codes of order k, for heavy tails (Teuhola 1978)
	sparse        // the count of non-zeros; a list of the runs of zeros; a list of non-zeros less one
)

const (
	// widest is the most bits of a number in the codes rice and gamma. No sum of them overflows.
	widest = 40
	// A list may be sparse if it has leastSparse numbers, and at most a third are not zero. That
	// bounds the depth of lists in lists.
	leastSparse = 16
)

// list writes u in the shortest code that it finds. It uses up nested.
func (w *writer) list(u, nested []uint64) {
	var sum, union uint64
	var nonZero int
	for _, x := range u {
		sum, union, nonZero = sum+x, union|x, nonZero+oneIf(x != 0)
	}
	width := uint(bits.Len64(union))
	if nonZero > 0 && len(u) >= leastSparse && nonZero <= len(u)/3 {
		w.sparse(u, nonZero, nested)
		return
	}
	code, k := packed, width
	if width > 0 && width <= widest {
		code, k = choose(u, sum, width)
	}
	w.put(uint64(code), 2)
	switch code {
	case packed:
		w.packed(u, k)
	case rice:
		w.rice(u, k)
	case gamma:
		w.gamma(u, k)
	}
}

// choose returns the shortest code for u, and its parameter.
func choose(u []uint64, sum uint64, width uint) (code int, k uint) {
	n := uint64(len(u))
	// Rice codes suit a geometric distribution best if 2^k is about 0.7 times the mean plus 0.4.
	riceK := uint(bits.Len64((sum + n/2) * 33 / 32 / n >> 1))
	// The order of gamma codes follows the mean logarithm, of every fourth number.
	var logs uint64
	for i := 0; i < len(u); i += 4 {
		logs += uint64(log2(2*u[i] + 1))
	}
	gammaK := uint(max(1, (logs+n/16)/((n+3)/4)) - 1)
	var quotients, lengths uint64
	for _, x := range u {
		quotients += x >> (riceK & 63)
		lengths += uint64(log2(x>>(gammaK&63) + 1))
	}
	packedBits := 5 + n*uint64(width)
	riceBits := (n+1)*uint64(riceK) + n + quotients
	gammaBits := (n+1)*uint64(gammaK) + n + 2*lengths
	switch min(packedBits, riceBits, gammaBits) {
	case packedBits:
		return packed, width
	case riceBits:
		return rice, riceK
	}
	return gamma, gammaK
}

func (w *writer) packed(u []uint64, width uint) {
	w.put(uint64(width), 6)
	if width == 0 {
		return
	}
	for _, x := range u {
		if width <= word {
			w.put(x, width)
		} else {
			w.put(x&(1<<32-1), 32)
			w.put(x>>32, width-32)
		}
	}
}

// rice writes Rice codes. Like the other loops below, it keeps a word of codes in a register. The
// masks of shifts change nothing, but save the compiler's checks.
func (w *writer) rice(u []uint64, k uint) {
	w.unary(uint64(k))
	var codes uint64
	var used uint
	mask := uint64(1)<<k - 1
	for _, x := range u {
		q, low := uint(x>>(k&63)), x&mask
		if used+q+1+k > word {
			w.put(codes, used)
			codes, used = 0, 0
			if q+1+k > word {
				w.unary(uint64(q))
				w.put(low, k)
				continue
			}
		}
		codes, used = codes|(2*low+1)<<((used+q)&63), used+q+1+k
	}
	w.put(codes, used)
}

func (w *writer) gamma(u []uint64, k uint) {
	w.unary(uint64(k))
	var codes uint64
	var used uint
	offset := uint64(1) << k
	for _, x := range u {
		top := log2(x + offset)
		q, low := top-k, (x+offset)^1<<(top&63)
		if used+q+1+top > word {
			w.put(codes, used)
			codes, used = 0, 0
			if q+1+top > word {
				w.unary(uint64(q))
				w.put(low, top)
				continue
			}
		}
		codes, used = codes|(2*low+1)<<((used+q)&63), used+q+1+top
	}
	w.put(codes, used)
}

// log2 returns the place of the highest bit of x, from 1 to 2^53. A float's exponent gives it
// twice as fast as bits.Len64 does on AMD's processors.
func log2(x uint64) uint { return uint(math.Float64bits(float64(int64(x)))>>52) - 1023 }

func (w *writer) sparse(u []uint64, n int, nested []uint64) {
	runs, values, nested := nested[:n+4], nested[n+4:2*n+4], nested[2*n+4:]
	gather(u, runs, values)
	for i := range values {
		values[i]--
	}
	w.put(sparse, 2)
	w.put(uint64(n), uint(bits.Len(uint(len(u)/3))))
	w.list(runs[:n], nested)
	w.list(values, nested)
}

// list fills u with numbers that are at most a few above 2^63, whatever the bytes are.
func (r *reader) list(u, nested []uint64) {
	switch r.take(2) {
	case packed:
		r.packed(u)
	case rice:
		r.rice(u)
	case gamma:
		r.gamma(u)
	case sparse:
		r.sparse(u, nested)
	}
}

func (r *reader) packed(u []uint64) {
	width := uint(r.take(6))
	if width == 0 {
		clear(u)
		return
	}
	for i := range u {
		if width <= word {
			u[i] = r.take(width)
		} else {
			u[i] = r.take(32) | r.take(width-32)<<32
		}
	}
}

// parameter reads the k of a code.
func (r *reader) parameter() uint {
	k := r.unary()
	if k > widest {
		r.bad = true
		return 0
	}
	return uint(k)
}

func (r *reader) rice(u []uint64) {
	k := r.parameter() & 63
	mask := uint64(1)<<k - 1
	for i := 0; i < len(u); {
		codes, left := r.peek(), uint(word)
		for ; i < len(u); i++ {
			q := uint(bits.TrailingZeros64(codes | 1<<word))
			if q+1+k > left {
				break
			}
			codes >>= (q + 1) & 63
			u[i], codes, left = uint64(q)<<k|codes&mask, codes>>k, left-(q+1+k)
		}
		r.at += word - left
		if left == word {
			u[i] = r.unary()<<k | r.take(k) // a block has fewer than 2^18 bits
			i++
		}
	}
}

func (r *reader) gamma(u []uint64) {
	k := r.parameter()
	offset := uint64(1) << k
	for i := 0; i < len(u); {
		codes, left := r.peek(), uint(word)
		for ; i < len(u); i++ {
			q := uint(bits.TrailingZeros64(codes | 1<<word))
			n := 2*q + 1 + k
			if n > left {
				break
			}
			high := offset << (q & 63)
			u[i], codes, left = codes>>((q+1)&63)&(high-1)+high-offset, codes>>(n&63), left-n
		}
		r.at += word - left
		if left == word {
			top := uint(r.unary()) + k
			if top > word {
				r.bad = true
				return
			}
			u[i] = r.take(top) + 1<<top - offset
			i++
		}
	}
}

func (r *reader) sparse(u, nested []uint64) {
	n := int(r.take(uint(bits.Len(uint(len(u) / 3)))))
	if len(u) < leastSparse || n == 0 || n > len(u)/3 {
		r.bad = true
		return
	}
	runs, values, nested := nested[:n], nested[n:2*n], nested[2*n:]
	r.list(runs, nested)
	r.list(values, nested)
	clear(u)
	at := uint64(0)
	for i, run := range runs {
		if at += run; at >= uint64(len(u)) {
			r.bad = true
			return
		}
		u[at] = values[i] + 1
		at++
	}
}
