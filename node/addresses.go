package node

import (
	"cmp"
	"slices"
	"time"

	"choir.example/internal/canon/seeds"
	choirv1 "choir.example/proto/choir/v1"
)

// maxAddresses is the maximum number of known coordinators. A federation has at most seven.
const maxAddresses = 16

// A coordinator that failed is tried after all others for some time. That time doubles if it then
// fails again, because each try may cost a handshake.
const (
	failureMemory        = 30 * time.Second
	longestFailureMemory = time.Hour
)

// failure is a failed call to a coordinator.
type failure struct {
	address string
	at      time.Time // running time
	memory  time.Duration
}

func (f failure) isRecent() bool { return time.Since(f.at) < f.memory }

// rankAddresses sorts addresses in an order that depends on the node, so that nodes spread over the
// coordinators (rendezvous hashing; Thaler and Ravishankar 1998, "Using Name-Based Mappings to
// Increase Hit Rates"). If a coordinator comes or goes, only its own nodes move.
func rankAddresses(node string, addresses []string) []string {
	parent := seeds.Derive("choir/home/v1", 0, node, 0)
	rank := func(address string) uint64 { return seeds.Derive("choir/home/v1", parent, address, 0) }
	return slices.SortedFunc(slices.Values(addresses),
		func(a, b string) int { return cmp.Compare(rank(b), rank(a)) })
}

// firstAddresses returns the addresses with which a node starts.
func firstAddresses(id *identity) []string { return id.addressesFrom(id.roster.addresses()) }

// addressesFrom returns some preferred addresses, then the others in the roster, then those with
// which the node enrolled.
func (id *identity) addressesFrom(preferred []string) (all []string) {
	for _, some := range [][]string{preferred, id.roster.addresses(), id.addresses} {
		all = append(all, rankAddresses(id.name, unknownAddresses(some, all))...)
	}
	return all
}

// unknownAddresses returns those that are not known yet, each once, and at most maxAddresses.
func unknownAddresses(addresses, known []string) (out []string) {
	for _, a := range addresses {
		if a != "" && !slices.Contains(known, a) && !slices.Contains(out, a) && len(out) < maxAddresses {
			out = append(out, a)
		}
	}
	return out
}

// setAddresses prefers the addresses that a coordinator recommends. They leave out coordinators
// that cannot open the task's updates.
func (c *client) setAddresses(advised []*choirv1.UploadAddress) {
	var named []string
	for _, a := range advised {
		named = append(named, a.Address)
	}
	if len(named) > 0 {
		c.useAddresses(named)
	}
}

func (c *client) useAddresses(preferred []string) {
	all := c.id.addressesFrom(preferred)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addresses = all
	gone := func(address string) bool { return !slices.Contains(c.addresses, address) }
	c.hangUp(gone) // these are not used any more
	c.failed = slices.DeleteFunc(c.failed, func(f failure) bool { return gone(f.address) })
}

// addressesInOrder returns the addresses in the order in which to try them.
func (c *client) addressesInOrder() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.order()
}

// order puts addresses that failed lately last, the latest failure at the end. The caller holds
// c.mu.
func (c *client) order() []string {
	var last []string
	for _, f := range c.failed {
		if f.isRecent() && slices.Contains(c.addresses, f.address) {
			last = append(last, f.address)
		}
	}
	first := slices.DeleteFunc(slices.Clone(c.addresses),
		func(address string) bool { return slices.Contains(last, address) })
	return append(first, last...)
}

// lastCallFailed reports whether the last call to an address failed.
func (c *client) lastCallFailed(address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.failed, func(f failure) bool { return f.address == address })
}

// noteFailure records a failed call, and returns the number of addresses.
func (c *client) noteFailure(address string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	memory := failureMemory
	if i := slices.IndexFunc(c.failed, func(f failure) bool { return f.address == address }); i >= 0 {
		memory = c.failed[i].memory
		if !c.failed[i].isRecent() {
			memory = min(2*memory, longestFailureMemory)
		}
	}
	c.clearFailure(address)
	c.failed = append(c.failed, failure{address, time.Now(), memory})
	return len(c.addresses)
}

// noteSuccess records a successful call.
func (c *client) noteSuccess(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clearFailure(address)
}

// clearFailure forgets the failure of an address. The caller holds c.mu.
func (c *client) clearFailure(address string) {
	c.failed = slices.DeleteFunc(c.failed, func(f failure) bool { return f.address == address })
}
