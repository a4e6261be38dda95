package examples

import (
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
)

// ReserveEncoder counts an encoder's working memory as that of a served model, or refuses it. Its
// weights are mapped, and do not count. 0 bytes free the memory.
func (p *Pool) ReserveEncoder(digest string, bytes int64) error {
	name := "encoder " + digest // no model's name has a space
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.served, name)
	all := p.allServed() + bytes
	switch {
	case bytes == 0:
	case p.budget.Fits(all):
		p.served[name] = bytes
	default:
		short := p.budget.ModelMemoryError("the encoder's working memory with the served models", all,
			"use a smaller encoder")
		return refusal.New(short.Error(), reasons.EncoderTooLarge, short.Public)
	}
	return nil
}
