package scorecard

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"choir.example/internal/data/schemas"
)

// maskedBits is the number of significant bits that a masked card keeps: about three digits.
const maskedBits = 10

// Masked returns the card that a node with the given public weight adds to a masked sum. Only Rows,
// whose sum the evaluation already shows, counts the node's rows or groups.
func (c Card) Masked(kind schemas.Kind, weight int64, secret [32]byte) Card {
	if c.Rows == 0 || c.Weight == 0 && kind != schemas.Boolean {
		return c
	}
	if c.Weight == 0 {
		// The rows have one class. Report a tie, or the sum of the weights would name this node.
		tie := Pair{.5}
		c = Card{Rows: c.Rows, Weight: 1, Folds: 1, Model: tie, Baselines: []Pair{tie},
			Variances: []Pair{{}}}
	}
	c = c.WithWeight(1)
	c.Weight, c.Folds = 1, folds*min(c.Folds, 1)
	for i := range c.Model {
		own := blur(&c.Model[i], secret)
		for b := range c.Baselines {
			c.Variances[b][i] += own + blur(&c.Baselines[b][i], secret)
			blur(&c.Variances[b][i], secret)
		}
	}
	return c.WithWeight(float64(weight))
}

// blur rounds x to maskedBits, and returns the variance of the error. An exact ratio would reveal
// its denominator. The dropped bits become pseudorandom: if they were zero, the last bits of a sum
// would come from its lightest node alone. Equal values get equal bits, so nothing averages out.
func blur(x *float64, secret [32]byte) (variance float64) {
	_, exponent := math.Frexp(*x)
	step := math.Ldexp(1, exponent-maskedBits)
	if nearest := math.Round(*x/step) * step; math.Abs(*x-nearest) < step*1e-9 {
		*x = nearest // such as a constant's AUC
		return 0
	}
	hash := sha256.Sum256(binary.BigEndian.AppendUint32(secret[:], math.Float32bits(float32(*x))))
	*x = (math.Floor(*x/step) + float64(binary.BigEndian.Uint64(hash[:]))/(1<<64)) * step
	return step * step / 6
}
