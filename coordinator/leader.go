package coordinator

import (
	"context"
	"errors"
	"sync"

	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// lead runs all jobs concurrently for as long as this coordinator is the leader. The jobs wait
// until the federation has adopted the protocol floor.
func (c *Coordinator) lead(ctx context.Context, term uint64) {
	c.deps.Log.Info("this coordinator is now the leader", "term", term)
	if f := c.deps.Observe.Leading; f != nil {
		f(c.cfg.Name, term)
	}
	c.commitGenesis(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { c.reconcile(ctx) })
	wg.Go(func() { c.negotiateProtocol(ctx) })
	if _, err := c.replica.Wait(ctx, (*state.State).ReachedFloor); err != nil {
		return
	}
	wg.Go(func() { c.expireDevices(ctx) })
	wg.Go(func() { c.deleteSurplus(ctx) })
	wg.Go(func() {
		c.move(ctx)
		c.rounds.BackfillWeights(ctx)
	})
	driven, ended := map[string]bool{}, make(chan string)
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		for name, j := range c.replica.State().Jobs {
			// Start one goroutine for each job that does not have one yet. This includes idle
			// recurring jobs, whose goroutine starts the next run.
			if rounds.HasWork(j) && !driven[name] {
				driven[name] = true
				wg.Go(func() {
					c.rounds.RunJob(ctx, term, name)
					select {
					case ended <- name:
					case <-ctx.Done():
					}
				})
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case name := <-ended:
			delete(driven, name)
		}
	}
}

// commitGenesis commits the genesis entry, which creates the federation, unless the entry already
// exists. All initial coordinators have the same configuration, so it does not matter which of them
// commits it.
func (c *Coordinator) commitGenesis(ctx context.Context) {
	if c.replica.State().Cluster != "" {
		return
	}
	g := &choirv1.Genesis{Cluster: c.cfg.Cluster, Root: c.certificates.Load().root.Raw,
		TimeMs: c.deps.Now().UnixMilli(), Officers: c.cfg.Officers}
	for _, v := range c.cfg.Voters {
		g.Coordinators = append(g.Coordinators,
			&choirv1.CoordinatorEntry{Name: v.Name, Address: v.Address, Chain: v.Chain})
	}
	err := c.proposer.Retry(ctx,
		func() error {
			return c.proposer.ProposeAsLeader(ctx,
				&choirv1.Command{Body: &choirv1.Command_Genesis{Genesis: g}})
		})
	if err != nil && ctx.Err() == nil && !errors.Is(err, state.ErrExists) {
		c.deps.Log.Error("cannot create the federation", "error", err)
	}
}
