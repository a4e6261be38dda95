package simulate

import (
	"context"
	"maps"
	"slices"
	"sync"

	"choir.example/fedavg"
)

// collusion lets the Byzantine nodes see all other updates of a round when the experiment runs real
// nodes (fidelity: system). The Byzantine nodes wait until all the expected nodes have computed
// their updates.
//
// In a resumed run, some updates may have been counted before the interruption. Their nodes do not
// train again, so those updates are read from the update store.
type collusion struct {
	trial    *trial
	round    int
	store    *updateStore  // saves updates so that the run can be resumed; nil if the run is not saved
	expected []string      // nodes whose updates must all be present before the attack runs
	done     chan struct{} // closed when the forged updates are ready or forging has failed

	mu       sync.Mutex // guards the fields below
	computed map[string]*fedavg.Update
	steps    []int32 // step sizes of the round's adaptive quantisation grid
	// hasSteps is false while the quantisation step sizes are needed but still unknown. They are
	// not saved with the updates, so after a resume the attack waits until a node trains and
	// supplies them.
	hasSteps bool
	err      error // why the attack failed; does not change once `done` is closed
}

// newCollusion returns the shared state through which a round's Byzantine nodes see the other
// nodes' updates. It returns nil if no Byzantine node participates.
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

// restore loads the updates that were saved in the given store before an interruption. New updates
// are saved in the same store.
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

// add records a copy of a node's update. If the node is Byzantine, add returns a function that
// waits for the attack to run and then returns the node's forged update.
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
	// This node's update was loaded from disk when the run was resumed. The attack could not run
	// then, because the quantisation step sizes were unknown. They are known now, so call c.record
	// again, which runs the attack if all updates are present.
	case waited:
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

// record stores an update, and runs the attack once all updates are present. The caller must hold
// mu or have exclusive access.
func (c *collusion) record(node string, u *fedavg.Update) {
	c.computed[node] = u
	if len(c.computed) == len(c.expected) && c.hasSteps {
		c.finish(c.trial.forge(c.round, c.steps, c.updates()))
	}
}

// updates returns the updates sorted by node name.
func (c *collusion) updates() (all []fedavg.Named) {
	for _, node := range slices.Sorted(maps.Keys(c.computed)) {
		all = append(all, fedavg.Named{Node: node, Update: c.computed[node]})
	}
	return all
}

// finish unblocks the Byzantine nodes, which receive either their forged updates or err. Only the
// first call has an effect.
func (c *collusion) finish(err error) {
	select {
	case <-c.done:
	default:
		c.err = err
		close(c.done)
	}
}
