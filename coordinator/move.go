package coordinator

import (
	"context"
	"fmt"

	"choir.example/coordinator/state"
	choirv1 "choir.example/proto/choir/v1"
)

// The only coordinator of a federation can take another address; see Config.MayMove. It commits
// the address first and saves it then. A start in between moves it to wherever its configuration
// says.

// addressMismatchError is the error of a coordinator that is started at an address that it cannot
// take.
func addressMismatchError(cfg Config, known string) error {
	fix := "set address back, and listen to where it listens now, or remove it and join again"
	if cfg.MayMove {
		fix = "only a federation's sole coordinator can move"
	}
	return fmt.Errorf("coordinator %s is known to its federation at %s, the configuration says "+
		"%s; %s", cfg.Name, known, cfg.Address, fix)
}

// move commits this coordinator's address, if it may move and the state has another one.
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
		c.deps.Log.Error("address not changed", "error", err)
	}
}

// saveAddress writes a new address into the identity's file once it is agreed.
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
