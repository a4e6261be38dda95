package coordinator

import (
	"context"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// This file refuses the peers below protocol.Floor, and the calls that arrive before the federation
// has adopted it. All other code may therefore assume every feature of the floor.

// servedBelowFloor lists the calls with which an operator finds and removes a coordinator that
// keeps the federation below the floor. Calls with anyFreshness are served too. They include the
// cluster's status, backups and the calls between coordinators.
var servedBelowFloor = []string{
	choirv1.Monitoring_GetOverview_FullMethodName,
	choirv1.Operators_GetBundle_FullMethodName,
	choirv1.Operators_ListCertificates_FullMethodName,
	choirv1.Operators_ListJoins_FullMethodName,
	choirv1.Operators_ListNodes_FullMethodName,
	choirv1.Operators_RemoveCoordinator_FullMethodName,
}

// requireFloor rejects a call that needs the floor if the federation has not adopted it. It waits
// briefly first, because a new or upgraded federation adopts the floor just after its election.
func (c *Coordinator) requireFloor(ctx context.Context, method string) error {
	if c.replica.State().ReachedFloor() || calls[method].fresh == anyFreshness ||
		slices.Contains(servedBelowFloor, method) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxNegotiationInterval)
	defer cancel()
	if _, err := c.replica.Wait(ctx, (*state.State).ReachedFloor); err == nil {
		return nil
	}
	if err := c.replica.State().CheckFloor(); err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	return nil
}

// checkNodeFloor rejects the poll of a node whose protocol version is below the floor. The code is
// Unavailable, because nodes log that error and back off, whereas they repeat a poll at once after
// a permanent error.
func checkNodeFloor(node string, speaks uint32) error {
	if speaks >= protocol.Floor {
		return nil
	}
	return status.Errorf(codes.Unavailable, "poll: node %s supports only protocol version %d, but "+
		"the coordinators require at least version %d; upgrade choir on the node",
		node, speaks, protocol.Floor)
}
