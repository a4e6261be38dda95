package simulate

import (
	"context"
	"maps"
	"slices"
	"sync"

	"choir.example/fedavg"
)

// collusion lets the Byzantine nodes in a round of fidelity system see all other updates. They wait
// until every node whose update will count has computed one. If the run was interrupted, some
// updates may count already, and their nodes are not asked again: store has these.
type collusion struct {
	trial    *trial
	round    int
	store    *updateStore  // nil if nothing outlives the process
	expected []string      // nodes whose updates will count
	done     chan struct{} // closed when the forged updates are ready, or cannot be made

	mu       sync.Mutex // guards the fields below
	computed map[string]*fedavg.Update
	steps    []int32 // of the adaptive codec
	hasSteps bool    // a resumed run learns them from the first node that trains again
	err      error   // why nothing was forged; final once done is closed
}

// newCollusion returns the collusion of a round, or nil if no Byzantine node takes part.
func (t *trial) newCollusion(m *participation) *collusion {
	c := &collusion{trial: t, round: m.number, done: make(chan struct{}),
		computed: map[string]*fedavg.Update{}, hasSteps: !t.algorithm.Adaptive}
	for _, p := range m.trainingNodes() {
		c.expected = append(c.expected, p.name)
	}
	attacks := func(name string) bool { return t.isByzantine(t.nodeIndex[name]) }
	if !slices.ContainsFunc(c.expected, attacks) {
		return nil
	}
	return c
}

// restore takes in updates from before an interruption, and keeps new ones in kept.
func (c *collusion) restore(kept *updateStore) {
	c.store = kept
	if err := kept.prune(c.round); err != nil {
		c.finish(err)
		return
	}
	for _, name := range c.expected {
		u, err := kept.get(c.round, name)
		if err != nil {
			c.finish(err)
			return
		}
		if u != nil {
			c.record(name, u)
		}
	}
}

// add takes in a copy of a node's update. For a Byzantine node it returns a function that waits for
// the forged update.
func (c *collusion) add(
	node string, u *fedavg.Update, steps []int32,
) (forge func(ctx context.Context) (*fedavg.Update, error)) {
	err := c.store.put(c.round, node, u)
	c.mu.Lock()
	defer c.mu.Unlock()
	waited := !c.hasSteps
	c.steps, c.hasSteps = steps, true
	switch {
	case err != nil:
		c.finish(err)
	case c.computed[node] == nil:
		c.record(node, u.Clone())
	case waited: // computed before an interruption; without waiting it may be forged already
		c.record(node, c.computed[node])
	}
	if !c.trial.isByzantine(c.trial.nodeIndex[node]) {
		return nil
	}
	own := c.computed[node]
	return func(ctx context.Context) (*fedavg.Update, error) {
		select {
		case <-c.done:
			return own, c.err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// record takes in an update. The caller holds mu, or is the only one with access.
func (c *collusion) record(node string, u *fedavg.Update) {
	c.computed[node] = u
	if len(c.computed) == len(c.expected) && c.hasSteps {
		c.finish(c.trial.forge(c.round, c.steps, c.updates()))
	}
}

// updates returns the updates in order of node names.
func (c *collusion) updates() (all []fedavg.Named) {
	for _, node := range slices.Sorted(maps.Keys(c.computed)) {
		all = append(all, fedavg.Named{Node: node, Update: c.computed[node]})
	}
	return all
}

// finish releases the Byzantine nodes, with forged updates or with an error. Only the first call
// has an effect.
func (c *collusion) finish(err error) {
	select {
	case <-c.done:
	default:
		c.err = err
		close(c.done)
	}
}
