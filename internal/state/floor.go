package state

import (
	"errors"
	"fmt"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// ErrBelowFloor means that the federation has not adopted protocol.Floor yet. The command was not
// proposed, and may be retried. Apply never returns it, because old logs must still replay.
var ErrBelowFloor = errors.New("the federation's protocol is too old")

// ReachedFloor reports whether the federation has adopted protocol.Floor or a newer version.
func (s *State) ReachedFloor() bool { return s.Speaks() >= protocol.Floor }

// CheckFloor returns ErrBelowFloor, with what to upgrade, unless the floor has been adopted.
func (s *State) CheckFloor() error {
	if s.ReachedFloor() {
		return nil
	}
	return fmt.Errorf("%w: it uses protocol version %d, but this coordinator requires at least "+
		"version %d; upgrade choir on all running coordinators", ErrBelowFloor, s.Speaks(),
		protocol.Floor)
}

// MayPropose returns ErrBelowFloor if a command must wait for the floor. Until then, the
// coordinators only create the federation, adopt a protocol, and remove a coordinator.
func (s *State) MayPropose(c *choirv1.Command) error {
	switch c.GetBody().(type) {
	case *choirv1.Command_Genesis, *choirv1.Command_AdoptProtocol,
		*choirv1.Command_RemoveCoordinator, *choirv1.Command_SignRoster:
		return nil
	}
	return s.CheckFloor()
}

// RecordsAuthors reports whether a command may name the person who issued it. It is always true
// from the floor on, but a coordinator can also be removed below the floor.
func (s *State) RecordsAuthors() bool { return protocol.Attribution.In(s.Speaks()) }

// ChainsRosters reports whether a removed coordinator may sign its resignation. It is always true
// from the floor on.
func (s *State) ChainsRosters() bool { return protocol.RosterChain.In(s.Speaks()) }

// BelowFloor reports whether the round opened before the federation adopted protocol.Floor. No node
// works on such a round, and the leader abandons it.
func (r *Round) BelowFloor() bool { return r.Protocol < protocol.Floor }
