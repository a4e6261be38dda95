package eval

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// Blur rounds a number that enters a masked sum to the given number of significant bits, and returns
// the variance of the error. `secret` never leaves the node.
//
// An exact ratio would reveal its denominator. The dropped bits become pseudorandom: if they were zero,
// the last bits of a sum would come from its lightest node alone. Equal values get equal bits, so
// nothing averages out.
func Blur(x *float64, bits int, secret [32]byte) (variance float64) {
	_, exponent := math.Frexp(*x)
	step := math.Ldexp(1, exponent-bits)
	if nearest := math.Round(*x/step) * step; math.Abs(*x-nearest) < step*1e-9 {
		*x = nearest // such as a constant's AUC
		return 0
	}
	hash := sha256.Sum256(binary.BigEndian.AppendUint32(secret[:], math.Float32bits(float32(*x))))
	*x = (math.Floor(*x/step) + float64(binary.BigEndian.Uint64(hash[:]))/(1<<64)) * step
	return step * step / 6
}
