package kernel

import "math"

// This file computes the exponential, and the functions derived from it, with the same float32
// approximations as the assembly kernels. It avoids the standard library's math.Exp, which is
// several times slower and gives slightly different results on different processors.

// expGo computes dst = e^x. Let n = round(x/ln 2) and r = x - n·ln 2, where ln 2 is split into two
// constants for accuracy. The result is 2^n times a polynomial of degree 7 in r (Cephes, expf.c).
func expGo(dst, x []float32) {
	x = x[:len(dst)]
	for i, v := range x {
		// Clamp the input to [-110, 100]. Outside that range, e^v is 0 or +Inf in float32 anyway.
		if v > 100 {
			v = 100
		}
		if v < -110 {
			v = -110
		}
		const half = 0x1.8p23 // adding this constant rounds a float32 to an integer
		shifted := float32(v*1.44269504088896341) + half
		n := shifted - half
		r := v - float32(n*0.693359375) - float32(n*-2.12194440e-4)
		p := float32(r*1.9875691500e-4) + 1.3981999507e-3
		p = float32(r*p) + 8.3334519073e-3
		p = float32(r*p) + 4.1665795894e-2
		p = float32(r*p) + 1.6666665459e-1
		p = float32(r*p) + .5
		y := float32(float32(r*r)*p) + r + 1
		power := int32(math.Float32bits(shifted) - math.Float32bits(half))
		// 2^n may not fit in a float32, so the result is multiplied by two smaller powers of two
		// instead.
		first := power >> 1
		dst[i] = y * powerOfTwo(first) * powerOfTwo(power-first)
	}
}

// powerOfTwo returns 2^n for n in [-126, 127].
func powerOfTwo(n int32) float32 { return math.Float32frombits(uint32(n+127) << 23) }

func expSumGo(dst, x []float32, shift float32) (sum float32) {
	x = x[:len(dst)]
	for i, v := range x {
		dst[i] = v - shift
	}
	expGo(dst, dst)
	// Sum in float64. The largest term is 1, and a float32 sum would lose the terms that are much
	// smaller.
	var long float64
	for _, e := range dst {
		long += float64(e)
	}
	return float32(long)
}

func sigmoidGo(dst, x []float32) {
	x = x[:len(dst)]
	for i, v := range x {
		dst[i] = -v
	}
	expGo(dst, dst)
	for i, v := range dst {
		dst[i] = 1 / (1 + v)
	}
}

// tanhGo uses the rational approximation x·P(x²)/Q(x²), fitted up to the point where tanh rounds to
// 1 in float32 (Eigen, generic_fast_tanh_float).
func tanhGo(dst, x []float32) {
	x = x[:len(dst)]
	for i, v := range x {
		const end = 7.90531110763549805
		if v > end {
			v = end
		}
		if v < -end {
			v = -end
		}
		s := v * v
		p := float32(s*-2.76076847742355e-16) + 2.00018790482477e-13
		p = float32(s*p) - 8.60467152213735e-11
		p = float32(s*p) + 5.12229709037114e-8
		p = float32(s*p) + 1.48572235717979e-5
		p = float32(s*p) + 6.37261928875436e-4
		p = float32(s*p) + 4.89352455891786e-3
		q := float32(s*1.19825839466702e-6) + 1.18534705686654e-4
		q = float32(s*q) + 2.26843463243900e-3
		q = float32(s*q) + 4.89352518554385e-3
		// Divide before multiplying by v. Near 0, p/q is about 1, so even a subnormal v loses no
		// precision.
		dst[i] = v * (p / q)
	}
}

// geluGo computes the GELU activation x·Φ(x), where Φ is the standard normal distribution function.
// It approximates Φ(x) by 1/2 + x·P(x²)/Q(x²), up to the point where Φ rounds to 1 in float32. The
// coefficients of the polynomials P and Q are derived from Eigen's generic_fast_erf_float.
func geluGo(dst, x []float32) {
	x = x[:len(dst)]
	for i, v := range x {
		const end = 5.6
		if v < -end {
			v = -end
		}
		within := v
		if v > end {
			within = end
		}
		s := within * within
		p := float32(s*1.055746660e-10) - 2.145990475e-08
		p = float32(s*p) + 3.254634398e-06
		p = float32(s*p) + 1.763618782e-04
		p = float32(s*p) + 4.554209307e-03
		p = float32(s*p) + 3.661506798e-02
		p = float32(s*p) + 3.989422545e-01
		q := float32(s*6.382026949e-05) + 1.869768302e-03
		q = float32(s*q) + 2.949277530e-02
		q = float32(s*q) + 2.584459884e-01
		q = float32(s*q) + 1
		dst[i] = v * (float32(within*(p/q)) + .5)
	}
}
