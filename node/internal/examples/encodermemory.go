package examples

import (
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
)

// ReserveEncoder reserves a text encoder's working memory in the node's memory budget, or returns
// an error if the budget is too small. The encoder's weights do not count, because they are
// memory-mapped. Reserving 0 bytes frees the reservation.
func (p *Pool) ReserveEncoder(digest string, bytes int64) error {
	// Encoders are tracked in the same map as served models. Model names contain no spaces, so this
	// key cannot collide with one.
	name := "encoder " + digest
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.served, name)
	all := p.allServed() + bytes
	switch {
	case bytes == 0:
	case p.budget.Fits(all):
		p.served[name] = bytes
	default:
		short := p.budget.ModelMemoryError("the encoder's working memory and the served models", all,
			"use a smaller encoder")
		return refusal.New(short.Error(), reasons.EncoderTooLarge, short.Public)
	}
	return nil
}
