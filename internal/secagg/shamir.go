package secagg

import (
	"fmt"
	"io"

	"filippo.io/edwards25519"
)

// scalar is the type of seeds and their secret shares. It is an integer modulo the order of the
// Ed25519 group, a prime near 2^252. Constant-time arithmetic is available for this modulus.
//
// Member i's share is the value of a polynomial at i + 1, and the seed is its value at 0 (Shamir,
// "How to share a secret", 1979).
type scalar = edwards25519.Scalar

const shareSize = 32

func randomScalars(rand io.Reader, n int) ([]scalar, error) {
	b := make([]byte, 64*n)
	defer clear(b)
	if _, err := io.ReadFull(rand, b); err != nil {
		return nil, fmt.Errorf("generate secrets: %w", err)
	}
	out := make([]scalar, n)
	for i := range out {
		must(out[i].SetUniformBytes(b[64*i : 64*i+64]))
	}
	return out, nil
}

func abscissa(member int) *scalar {
	return must(new(scalar).SetCanonicalBytes((&[32]byte{byte(member + 1)})[:]))
}

// shareOf returns a member's share by evaluating a polynomial, whose coefficients are given lowest
// degree first.
func shareOf(polynomial []scalar, member int) []byte {
	var y scalar
	x := abscissa(member)
	for i := len(polynomial) - 1; i >= 0; i-- {
		y.MultiplyAdd(&y, x, &polynomial[i])
	}
	return y.Bytes()
}

// lagrange returns the Lagrange coefficients for reconstructing a seed from the secret shares of
// the given group members. There is one coefficient per member, in order of member index.
func lagrange(holders Set) []scalar {
	var xs []*scalar
	for i := range holders.All() {
		xs = append(xs, abscissa(i))
	}
	factors := make([]scalar, len(xs))
	for i, own := range xs {
		// `above` is the Lagrange coefficient's numerator, and `below` is its denominator. Both
		// start at 1; abscissa(0) is just a way to get that value.
		above, below := abscissa(0), abscissa(0)
		for j, x := range xs {
			if j != i {
				above.Multiply(above, x)
				below.Multiply(below, new(scalar).Subtract(x, own))
			}
		}
		factors[i].Multiply(above, below.Invert(below))
	}
	return factors
}

// interpolate recovers the seed from shares and their Lagrange coefficients. It returns nil if a
// share is not a valid scalar.
func interpolate(factors []scalar, shares [][]byte) []byte {
	var seed, y scalar
	for i, share := range shares {
		if _, err := y.SetCanonicalBytes(share); err != nil {
			return nil
		}
		seed.MultiplyAdd(&factors[i], &y, &seed)
	}
	return seed.Bytes()
}
