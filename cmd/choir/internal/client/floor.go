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

// checkFloor returns an error if older coordinators keep the federation below protocol.Floor.
// Coordinators of this version pass, because they report themselves that they are not ready. So
// does a coordinator that cannot state its version, because the command's own call explains why.
func (f *Federation) checkFloor(ctx context.Context, conn *grpc.ClientConn) error {
	if f.floorChecked.Load() {
		return nil
	}
	// The policy is the cheapest reply that states the version. Without a leader it takes long.
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	policy, err := choirv1.NewOfficersClient(conn).GetPolicy(limited, &choirv1.PolicyRequest{})
	switch code := status.Code(err); {
	case code == codes.Unavailable && errors.As(err, new(*rpc.NoResponseError)):
		return err
	case code == codes.Unimplemented, err == nil && policy.Protocol < protocol.Floor:
		if err := refuseOlderCoordinators(ctx, conn); err != nil {
			return err
		}
	}
	f.floorChecked.Store(true)
	return nil
}

func refuseOlderCoordinators(ctx context.Context, conn *grpc.ClientConn) error {
	s, err := choirv1.NewOperatorsClient(conn).GetStatus(ctx,
		&choirv1.StatusRequest{Unconfirmed: true})
	if err != nil {
		return err
	}
	var older []string
	for _, r := range s.Replicas {
		responded := r.Applied > 0
		if responded && r.Protocol < protocol.Current {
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
