package coordinator

import (
	"context"
	"fmt"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A coordinator can change its address only if it is the federation's sole coordinator; see
// Config.MayMove. It first commits the new address to the Raft log, and then saves the address in
// its identity file. If it restarts between these two steps, the address in its configuration takes
// precedence.

// addressMismatchError returns the error for a coordinator whose configured address differs from
// its registered address and cannot be changed.
func addressMismatchError(cfg Config, known string) error {
	fix := "either set address back to its old value and set listen to the address on which the " +
		"coordinator now listens, or remove the coordinator and join again"
	if cfg.MayMove {
		fix = "a coordinator can change its address only if it is the federation's only coordinator"
	}
	return fmt.Errorf("coordinator %s is registered at %s, but the configuration specifies %s; %s",
		cfg.Name, known, cfg.Address, fix)
}

// move changes this coordinator's registered address to the one in its configuration, by committing
// it to the Raft log. It does nothing if the addresses are equal or Config.MayMove is false.
func (c *Coordinator) move(ctx context.Context) {
	moved := func(s *state.State) bool {
		own, _ := s.Coordinator(c.cfg.Name)
		return own.Address == c.cfg.Address
	}
	if !c.cfg.MayMove || moved(c.replica.State()) {
		return
	}
	err := c.proposer.Commit(ctx, &choirv1.Command{Body: &choirv1.Command_MoveCoordinator{
		MoveCoordinator: &choirv1.MoveCoordinator{Name: c.cfg.Name, Address: c.cfg.Address,
			TimeMs: c.deps.Now().UnixMilli()}}}, moved)
	if err != nil && ctx.Err() == nil {
		c.deps.Log.Error("cannot change this coordinator's address", "error", err)
	}
}

// saveAddress writes a new address to the identity file once the address has been committed.
func (c *Coordinator) saveAddress(s *state.State) error {
	own, _ := s.Coordinator(c.cfg.Name)
	if c.savedAddress == c.cfg.Address || own.Address != c.cfg.Address {
		return nil
	}
	err := c.gate.Write(func() error {
		return editIdentity(c.cfg.Dir, c.box, func(id *identity) { id.Address = own.Address })
	})
	if err == nil {
		c.savedAddress = own.Address
	}
	return err
}
