package scorecard

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

// maskedBits is the number of significant bits that a masked card keeps: about three digits.
const maskedBits = 10

// MaskedFolds is the number of folds that every masked card claims.
const MaskedFolds = folds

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
	c.Weight, c.Folds = 1, MaskedFolds*min(c.Folds, 1)
	for i := range c.Model {
		own := eval.Blur(&c.Model[i], maskedBits, secret)
		for b := range c.Baselines {
			c.Variances[b][i] += own + eval.Blur(&c.Baselines[b][i], maskedBits, secret)
			eval.Blur(&c.Variances[b][i], maskedBits, secret)
		}
	}
	return c.WithWeight(float64(weight))
}
