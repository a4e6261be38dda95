package coordinator

import (
	"context"
	"fmt"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A federation's only coordinator can change its address; see Config.MayMove. It commits the new
// address first, and then saves it in the identity file. If the coordinator restarts between these
// steps, it moves to the address in its configuration.

// addressMismatchError returns the error for a coordinator whose configured address differs from
// its registered address and cannot be changed.
func addressMismatchError(cfg Config, known string) error {
	fix := "either set address back to its old value and put the new address in the listen setting, " +
		"or remove the coordinator and join again"
	if cfg.MayMove {
		fix = "a coordinator can change its address only if it is the federation's only coordinator"
	}
	return fmt.Errorf("coordinator %s is registered at %s, but the configuration specifies %s; %s",
		cfg.Name, known, cfg.Address, fix)
}

// move commits the configured address if MayMove is set and the state holds a different address.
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
