package console

import (
	"context"
	"slices"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/platform/pause"
)

// refreshInterval is how often the console asks which coordinators there are.
const refreshInterval = 5 * time.Second

// followCoordinators learns the addresses of new coordinators until ctx is done, so that the
// console outlives the coordinators that it started with.
func (p *Proxy) followCoordinators(ctx context.Context) {
	for pause.For(ctx, refreshInterval) == nil {
		for _, address := range p.known() {
			if current, err := p.federation.AddressesAt(ctx, address); err == nil {
				p.learn(current)
				break
			}
		}
	}
}

// learnFromContext adds the addresses that other commands have saved in the context.
func (p *Proxy) learnFromContext() {
	if saved, err := client.Open(p.reader.Dir); err == nil {
		p.learn(saved.Addresses)
	}
}

// learn adds new addresses to the end of the list. None is removed, because the coordinator that
// reported them may be out of date.
func (p *Proxy) learn(addresses []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, address := range addresses {
		if slices.Contains(p.addresses, address) {
			continue
		}
		p.addresses = append(p.addresses, address)
		if p.Learned != nil {
			p.Learned(address)
		}
	}
}

// known returns the addresses in the order in which to try them.
func (p *Proxy) known() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.addresses)
}

// prefer moves an address to the front of the list, so that it is tried first.
func (p *Proxy) prefer(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.addresses, address); i > 0 {
		p.addresses = slices.Insert(slices.Delete(p.addresses, i, i+1), 0, address)
	}
}
