package transport

import (
	"cmp"
	"slices"
	"time"

	"choir.example/internal/encoding/seeds"
	"choir.example/node/internal/identity"
	choirv1 "choir.example/proto/choir/v1"
)

// After a call to a coordinator fails, the client tries that coordinator last for a cooldown
// period. If the coordinator fails again after the cooldown, the period doubles, because each try
// may cost a TLS handshake.
const (
	FailureCooldown    = 30 * time.Second
	maxFailureCooldown = time.Hour
)

// failure is a failed call to a coordinator.
type failure struct {
	address  string
	at       time.Time // when the call failed, on the monotonic clock
	cooldown time.Duration
}

func (f failure) isRecent() bool { return time.Since(f.at) < f.cooldown }

// rankAddresses sorts addresses in an order that depends on the node's name, so that nodes are
// spread evenly over the coordinators (rendezvous hashing; Thaler and Ravishankar 1998, "Using
// Name-Based Mappings to Increase Hit Rates"). If a coordinator is added or removed, only the nodes
// that rank it first switch.
func rankAddresses(node string, addresses []string) []string {
	parent := seeds.Derive("choir/home/v1", 0, node, 0)
	rank := func(address string) uint64 { return seeds.Derive("choir/home/v1", parent, address, 0) }
	return slices.SortedFunc(slices.Values(addresses),
		func(a, b string) int { return cmp.Compare(rank(b), rank(a)) })
}

// firstAddresses returns the initial list of coordinator addresses, with those in the roster first.
func firstAddresses(id *identity.Identity) []string {
	return addressesFrom(id, id.Roster.Addresses())
}

// addressesFrom returns the preferred addresses, then the other addresses in the roster, and then
// the addresses with which the node enrolled.
func addressesFrom(id *identity.Identity, preferred []string) (all []string) {
	for _, some := range [][]string{preferred, id.Roster.Addresses(), id.Addresses} {
		all = append(all, rankAddresses(id.Name, UnknownAddresses(some, all))...)
	}
	return all
}

// UnknownAddresses returns the addresses that are not in known, without duplicates. It returns at
// most identity.MaxAddresses.
func UnknownAddresses(addresses, known []string) (out []string) {
	for _, a := range addresses {
		if a != "" && !slices.Contains(known, a) && !slices.Contains(out, a) &&
			len(out) < identity.MaxAddresses {
			out = append(out, a)
		}
	}
	return out
}

// PreferAdvised makes the client try the given upload addresses first. The addresses come from a
// poll reply, which omits coordinators that cannot decrypt the task's updates.
func (c *Client) PreferAdvised(advised []*choirv1.UploadAddress) {
	var named []string
	for _, a := range advised {
		named = append(named, a.Address)
	}
	if len(named) > 0 {
		c.Prefer(named)
	}
}

// Prefer makes the client try the given addresses first, before the other coordinator addresses
// that the node knows.
func (c *Client) Prefer(addresses []string) { c.UseOnly(addressesFrom(c.id, addresses)) }

// UseOnly makes the client try exactly these addresses, in this order. There must be at least one.
func (c *Client) UseOnly(all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addresses = slices.Clone(all)
	gone := func(address string) bool { return !slices.Contains(c.addresses, address) }
	c.disconnect(gone) // Close the connections to addresses that are no longer in the list.
	c.failed = slices.DeleteFunc(c.failed, func(f failure) bool { return gone(f.address) })
}

// Addresses returns the addresses in the order in which to try them.
func (c *Client) Addresses() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.order()
}

// order returns the addresses, with those that failed recently moved to the end and the most recent
// failure last. c.mu must be held.
func (c *Client) order() []string {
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
func (c *Client) lastCallFailed(address string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.failed, func(f failure) bool { return f.address == address })
}

// recordFailure records that a call to an address failed, which starts or extends a period in which
// that address is tried last. It returns the total number of coordinator addresses.
func (c *Client) recordFailure(address string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	memory := FailureCooldown
	if i := slices.IndexFunc(c.failed, func(f failure) bool { return f.address == address }); i >= 0 {
		memory = c.failed[i].cooldown
		if !c.failed[i].isRecent() {
			memory = min(2*memory, maxFailureCooldown)
		}
	}
	c.clearFailure(address)
	c.failed = append(c.failed, failure{address, time.Now(), memory})
	return len(c.addresses)
}

// recordSuccess records a successful call.
func (c *Client) recordSuccess(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clearFailure(address)
}

// clearFailure removes the recorded failure of an address. c.mu must be held.
func (c *Client) clearFailure(address string) {
	c.failed = slices.DeleteFunc(c.failed, func(f failure) bool { return f.address == address })
}
