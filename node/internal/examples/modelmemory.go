package examples

import (
	"context"
	"runtime/debug"
	"slices"
)

// If the node owner has set a memory budget, all models share a fixed part of it.
//
// A served model keeps its memory for a long time. Work is therefore rejected if the served models
// leave too little memory for it. In contrast, tasks, model loading and local training need memory
// only temporarily. These kinds of work wait for each other to free memory. As a result, timing
// never determines whether work is rejected.

// Served returns the number of bytes reserved for serving the given model, and the total reserved
// for serving all other models.
func (p *Pool) Served(model string) (own, others int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.served[model], p.allServed() - p.served[model]
}

// Serve records how many bytes of the memory budget a served model uses.
func (p *Pool) Serve(model string, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.served[model] = bytes
}

// allServed returns the total memory of all served models. p.mu must be held.
func (p *Pool) allServed() (bytes int64) {
	for _, one := range p.served {
		bytes += one
	}
	return bytes
}

// CheckModel returns an error if work that needs the given number of bytes does not fit in the
// budget alongside the served models. The held argument is additional memory, used by updates that
// are waiting to be masked.
func (p *Pool) CheckModel(bytes, held int64) error {
	served := int64(0)
	if p.budget.Explicit {
		_, served = p.Served("")
	}
	return p.budget.checkModel(bytes, held, served)
}

// CatalogueExcess returns the memory that catalogues take from the models' share. They first use a
// quarter of the budget that lies outside that share.
func (p *Pool) CatalogueExcess() int64 {
	return max(p.CatalogueBytes()-(p.budget.Memory-programMemory)/4, 0)
}

// Fits reports whether models with the given total size in bytes fit in the budget.
func (b Budget) Fits(models int64) bool { return !b.Explicit || models <= b.forModels() }

// ModelMemoryError returns the error for models that do not fit in the memory budget. The `models`
// argument is their total size in bytes. The two strings become part of the message: `what`
// describes the models, and `otherwise` suggests an alternative to raising the budget.
func (b Budget) ModelMemoryError(what string, models int64, otherwise string) *MemoryError {
	short := b.memoryError(what, models, minMemoryFor(models), otherwise)
	short.Public = formatShortage(minMemoryFor(models), b.Memory)
	return short
}

// IsLarge reports whether an allocation of the given size is large enough that it must be charged
// to the budget and freed promptly, rather than left to the garbage collector.
func (b Budget) IsLarge(bytes int64) bool { return b.Explicit && bytes > b.forModels()/16 }

// Collect returns unused memory to the operating system after memory-intensive work. `bytes` is how
// much memory the work used. Collect does nothing if that amount is small (see IsLarge).
func (b Budget) Collect(bytes int64) {
	if b.IsLarge(bytes) {
		debug.FreeOSMemory()
	}
}

// claim is a temporary memory reservation for work on a model.
type claim struct {
	bytes int64
	yield func() // asks the holder of the reservation to stop; may be nil
}

// Claim temporarily reserves memory for work on a model. It blocks until enough memory is free, or
// until there are no other reservations. Reservations are granted in the order of the calls.
//
// If a later caller is waiting for the memory, the `yield` callback is called to ask the work to
// stop. The callback may be nil, and must not block. The caller must first check that the amount
// does not exceed the budget, and must call `done` exactly once.
func (p *Pool) Claim(ctx context.Context, bytes int64, yield func()) (done func(), _ error) {
	if !p.budget.Explicit {
		return func() {}, nil
	}
	select {
	case p.sem <- struct{}{}:
		defer func() { <-p.sem }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c := &claim{bytes, yield}
	for !p.grant(c) {
		p.askToYield()
		select {
		case <-p.freed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return func() { p.end(c) }, nil
}

// TryClaim is Claim for work that can be done later. It neither waits nor interrupts other work.
// An amount that is not large needs no reservation.
func (p *Pool) TryClaim(bytes int64, yield func()) (done func(), ok bool) {
	if !p.budget.IsLarge(bytes) {
		return func() {}, true
	}
	select {
	case p.sem <- struct{}{}:
		defer func() { <-p.sem }()
	default:
		return nil, false
	}
	c := &claim{bytes, yield}
	if !p.grant(c) {
		return nil, false
	}
	return func() { p.end(c) }, true
}

// ClaimSpare is TryClaim for memory that only saves time. It takes at most a quarter of the budget,
// even if that is only a default.
func (p *Pool) ClaimSpare(bytes int64, yield func()) (done func(), ok bool) {
	if bytes > p.budget.Memory/4 {
		return nil, false
	}
	return p.TryClaim(bytes, yield)
}

func (p *Pool) askToYield() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.claims {
		if c.yield != nil {
			c.yield()
		}
	}
}

// grant makes a memory reservation if it is possible now, and reports whether it did.
//
// While other reservations exist, a new one must not reduce the memory available for rows. The
// order of a round's examples depends on how much memory is available for rows. Without this rule,
// concurrent work could change a round's result.
func (p *Pool) grant(c *claim) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	b, all := p.budget, p.modelBytes()+c.bytes
	if len(p.claims) > 0 && (!b.Fits(all) || b.rowsBeside(all) < b.forRows()) {
		return false
	}
	p.claims = append(p.claims, c)
	examples := int64(0)
	for table, k := range p.caches {
		if examples += k.bytes; len(p.claims) == 1 && examples > b.rowsBeside(all) {
			k.stop()
			delete(p.caches, table)
		}
	}
	return true
}

func (p *Pool) end(c *claim) {
	p.budget.Collect(c.bytes)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.claims = slices.DeleteFunc(p.claims, func(other *claim) bool { return other == c })
	select {
	case p.freed <- struct{}{}:
	default:
	}
}

// modelBytes returns the memory that is currently reserved for served models and for temporary work
// on models. p.mu must be held.
func (p *Pool) modelBytes() int64 {
	bytes := p.allServed()
	for _, c := range p.claims {
		bytes += c.bytes
	}
	return bytes
}

// forRows returns the memory available for rows and examples, given the memory that models
// currently use.
func (p *Pool) forRows() int64 {
	if !p.budget.Explicit {
		return p.budget.forRows()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.budget.rowsBeside(p.modelBytes())
}
