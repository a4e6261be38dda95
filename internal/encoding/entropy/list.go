package entropy

import (
	"math"
	"math/bits"
)

// A list of numbers below 2^63 starts with two bits that select one of these codes. The list's
// length is not stored, because the reader already knows it.
const (
	packed = iota // The packed code stores a six-bit width, followed by each number in that many bits.
	// The Rice code (Rice 1979) stores a parameter k in unary. Each number x follows as x>>k in
	// unary and then the k low bits of x.
	rice
	// The gamma code stores a parameter k in unary, followed by each number as an exponential
	// Golomb code of order k (Teuhola 1978). It suits heavy-tailed distributions.
	gamma
	// The sparse code stores how many numbers are non-zero, followed by two nested lists. The first
	// list holds the count of zeros before each non-zero number. The second list holds each
	// non-zero number minus one.
	sparse
)

const (
	// maxCodeBits is the maximum width of a number in the rice and gamma codes. It ensures that
	// sums of such numbers cannot overflow.
	maxCodeBits = 40
	// minSparseLen is the minimum length of a list that uses the sparse code. In addition, at most
	// a third of the list's numbers may be non-zero. The sparse code stores nested lists, and these
	// two conditions limit the depth of the nesting.
	minSparseLen = 16
)

// list writes u in the shortest code that it finds. The nested slice is scratch space.
func (w *writer) list(u, nested []uint64) {
	var sum, union uint64
	var nonZero int
	for _, x := range u {
		sum, union, nonZero = sum+x, union|x, nonZero+boolToInt(x != 0)
	}
	width := uint(bits.Len64(union))
	if nonZero > 0 && len(u) >= minSparseLen && nonZero <= len(u)/3 {
		w.sparse(u, nonZero, nested)
		return
	}
	code, k := packed, width
	if width > 0 && width <= maxCodeBits {
		code, k = chooseCode(u, sum, width)
	}
	w.writeBits(uint64(code), 2)
	switch code {
	case packed:
		w.packed(u, k)
	case rice:
		w.rice(u, k)
	case gamma:
		w.gamma(u, k)
	}
}

// chooseCode returns the shortest code for u, and its parameter.
func chooseCode(u []uint64, sum uint64, width uint) (code int, k uint) {
	n := uint64(len(u))
	// For a geometric distribution, the best Rice parameter k has 2^k ≈ 0.7·mean + 0.4.
	riceK := uint(bits.Len64((sum + n/2) * 33 / 32 / n >> 1))
	// Estimate the best parameter k for the gamma code from the numbers' mean logarithm. Only every
	// fourth number is sampled.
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
	w.writeBits(uint64(width), 6)
	if width == 0 {
		return
	}
	for _, x := range u {
		if width <= maxBitsPerCall {
			w.writeBits(x, width)
		} else {
			w.writeBits(x&(1<<32-1), 32)
			w.writeBits(x>>32, width-32)
		}
	}
}

// rice writes u as Rice codes with parameter k. For speed, it collects several codes in one integer
// before it writes them. Masking a shift count with "& 63" never changes the count, but lets the
// compiler omit a range check.
func (w *writer) rice(u []uint64, k uint) {
	w.unary(uint64(k))
	var codes uint64
	var used uint
	mask := uint64(1)<<k - 1
	for _, x := range u {
		q, low := uint(x>>(k&63)), x&mask
		if used+q+1+k > maxBitsPerCall {
			w.writeBits(codes, used)
			codes, used = 0, 0
			if q+1+k > maxBitsPerCall {
				w.unary(uint64(q))
				w.writeBits(low, k)
				continue
			}
		}
		codes, used = codes|(2*low+1)<<((used+q)&63), used+q+1+k
	}
	w.writeBits(codes, used)
}

func (w *writer) gamma(u []uint64, k uint) {
	w.unary(uint64(k))
	var codes uint64
	var used uint
	offset := uint64(1) << k
	for _, x := range u {
		top := log2(x + offset)
		q, low := top-k, (x+offset)^1<<(top&63)
		if used+q+1+top > maxBitsPerCall {
			w.writeBits(codes, used)
			codes, used = 0, 0
			if q+1+top > maxBitsPerCall {
				w.unary(uint64(q))
				w.writeBits(low, top)
				continue
			}
		}
		codes, used = codes|(2*low+1)<<((used+q)&63), used+q+1+top
	}
	w.writeBits(codes, used)
}

// log2 returns the position of the highest set bit of x, which must be between 1 and 2^53. On AMD
// processors, reading a float's exponent is twice as fast as bits.Len64.
func log2(x uint64) uint { return uint(math.Float64bits(float64(int64(x)))>>52) - 1023 }

func (w *writer) sparse(u []uint64, n int, nested []uint64) {
	runs, values, nested := nested[:n+4], nested[n+4:2*n+4], nested[2*n+4:]
	splitRuns(u, runs, values)
	for i := range values {
		values[i]--
	}
	w.writeBits(sparse, 2)
	w.writeBits(uint64(n), uint(bits.Len(uint(len(u)/3))))
	w.list(runs[:n], nested)
	w.list(values, nested)
}

// list decodes a list of numbers into u. `nested` is scratch space. Even if the input is corrupt,
// each number is at most slightly above 2^63, so callers need not check for overflow.
func (r *reader) list(u, nested []uint64) {
	switch r.readBits(2) {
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
	width := uint(r.readBits(6))
	if width == 0 {
		clear(u)
		return
	}
	for i := range u {
		if width <= maxBitsPerCall {
			u[i] = r.readBits(width)
		} else {
			u[i] = r.readBits(32) | r.readBits(width-32)<<32
		}
	}
}

// parameter reads the parameter k of a rice or gamma code.
func (r *reader) parameter() uint {
	k := r.unary()
	if k > maxCodeBits {
		r.corrupt = true
		return 0
	}
	return uint(k)
}

func (r *reader) rice(u []uint64) {
	k := r.parameter() & 63
	mask := uint64(1)<<k - 1
	for i := 0; i < len(u); {
		codes, left := r.peek(), uint(maxBitsPerCall)
		for ; i < len(u); i++ {
			q := uint(bits.TrailingZeros64(codes | 1<<maxBitsPerCall))
			if q+1+k > left {
				break
			}
			codes >>= (q + 1) & 63
			u[i], codes, left = uint64(q)<<k|codes&mask, codes>>k, left-(q+1+k)
		}
		r.bitOffset += maxBitsPerCall - left
		if left == maxBitsPerCall {
			// This code is too long for the fast loop above. The shift cannot overflow, because a
			// unary number is no larger than the block's length, which is below 2^18 bits.
			u[i] = r.unary()<<k | r.readBits(k)
			i++
		}
	}
}

func (r *reader) gamma(u []uint64) {
	k := r.parameter()
	offset := uint64(1) << k
	for i := 0; i < len(u); {
		codes, left := r.peek(), uint(maxBitsPerCall)
		for ; i < len(u); i++ {
			q := uint(bits.TrailingZeros64(codes | 1<<maxBitsPerCall))
			n := 2*q + 1 + k
			if n > left {
				break
			}
			high := offset << (q & 63)
			u[i], codes, left = codes>>((q+1)&63)&(high-1)+high-offset, codes>>(n&63), left-n
		}
		r.bitOffset += maxBitsPerCall - left
		if left == maxBitsPerCall {
			top := uint(r.unary()) + k
			if top > maxBitsPerCall {
				r.corrupt = true
				return
			}
			u[i] = r.readBits(top) + 1<<top - offset
			i++
		}
	}
}

func (r *reader) sparse(u, nested []uint64) {
	n := int(r.readBits(uint(bits.Len(uint(len(u) / 3)))))
	if len(u) < minSparseLen || n == 0 || n > len(u)/3 {
		r.corrupt = true
		return
	}
	runs, values, nested := nested[:n], nested[n:2*n], nested[2*n:]
	r.list(runs, nested)
	r.list(values, nested)
	clear(u)
	at := uint64(0)
	for i, run := range runs {
		if at += run; at >= uint64(len(u)) {
			r.corrupt = true
			return
		}
		u[at] = values[i] + 1
		at++
	}
}
