package eval

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// Blur rounds a number that enters a masked sum to the given number of significant bits, and
// returns the variance of the error. `secret` never leaves the node.
//
// An exact ratio would reveal its denominator. The dropped bits become pseudorandom: if they were
// zero, the last bits of a sum would come from its lightest node alone. Equal values get equal
// bits, so nothing averages out.
func Blur(x *float64, bits int, secret [32]byte) (variance float64) {
	_, exponent := math.Frexp(*x)
	step := math.Ldexp(1, exponent-bits)
	if nearest := math.Round(*x/step) * step; math.Abs(*x-nearest) < step*1e-9 {
		*x = nearest // such as a constant's AUC
		return 0
	}
	*x = (math.Floor(*x/step) + fraction(*x, secret)) * step
	return step * step / 6
}

// Dither spreads a multiple of `step` over the interval that rounds to it, so that it does not
// reveal the step. It keeps 0, which is a multiple of every step. Equal values get equal results,
// as in Blur.
func Dither(x, step float64, secret [32]byte) float64 {
	if x == 0 {
		return 0
	}
	secret[0] ^= 1 // independent of Blur
	return x + (fraction(x, secret)-.5)*step
}

// fraction returns a pseudorandom number from 0 to 1 that depends on x.
func fraction(x float64, secret [32]byte) float64 {
	hash := sha256.Sum256(binary.BigEndian.AppendUint32(secret[:], math.Float32bits(float32(x))))
	return float64(binary.BigEndian.Uint64(hash[:])) / (1 << 64)
}
