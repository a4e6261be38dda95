package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// checkFloorFor is checkFloor, except for the calls that an operator needs for an upgrade.
func (f *Federation) checkFloorFor(
	ctx context.Context, conn *grpc.ClientConn, method string,
) error {
	switch method {
	case choirv1.Operators_GetStatus_FullMethodName, choirv1.Upkeep_Backup_FullMethodName,
		choirv1.Operators_RemoveCoordinator_FullMethodName:
		return nil
	}
	return f.checkFloor(ctx, conn)
}

// checkFloor returns an error if older coordinators keep the federation below protocol.Floor. It
// checks again before every call until a coordinator has stated that the floor is adopted.
func (f *Federation) checkFloor(ctx context.Context, conn *grpc.ClientConn) error {
	if f.floorChecked.Load() {
		return nil
	}
	// The policy is the cheapest reply that states the version, but it needs a leader. A coordinator
	// of this version also withholds it below the floor.
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	policy, err := choirv1.NewOfficersClient(conn).GetPolicy(limited, &choirv1.PolicyRequest{})
	if policy.GetProtocol() >= protocol.Floor {
		f.floorChecked.Store(true)
		return nil
	}
	switch code := status.Code(err); {
	case code == codes.Unavailable && errors.As(err, new(*rpc.NoResponseError)):
		return err
	case code == codes.PermissionDenied, code == codes.Unauthenticated:
		return nil // the command's own call explains the refusal
	}
	return refuseOlderCoordinators(ctx, conn)
}

// refuseOlderCoordinators names the coordinators that keep the federation below the floor. It
// returns nil if none does, because the command's own call then explains any failure.
func refuseOlderCoordinators(ctx context.Context, conn *grpc.ClientConn) error {
	s, err := choirv1.NewOperatorsClient(conn).GetStatus(ctx,
		&choirv1.StatusRequest{Unconfirmed: true})
	if err != nil {
		return err
	}
	// A coordinator at the floor cannot adopt it without all voters, so it must be upgraded too.
	needed := uint32(protocol.Current)
	if s.Unconfirmed != "" {
		needed = protocol.Floor // the adoption may be in the part of the log that is not yet applied
	}
	var older []string
	for _, r := range s.Replicas {
		responded := r.Applied > 0
		if responded && r.Protocol < needed {
			older = append(older, r.Name)
		}
	}
	if s.Protocol >= protocol.Floor || older == nil {
		return nil
	}
	return usererr.WithHint(
		fmt.Errorf("the coordinators use protocol version %d, but this command needs version %d or "+
			"newer", protocol.Of(s.Protocol), protocol.Floor),
		"upgrade choir on these coordinators: "+strings.Join(older, ", "))
}
