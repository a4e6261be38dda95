package transport

import (
	"context"
	"fmt"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// checkFloor returns an error if the federation's protocol version is below protocol.Floor. A
// coordinator of this version never causes it, because it is unavailable to nodes until it has
// adopted the floor.
func checkFloor(version uint32) error {
	if version >= protocol.Floor {
		return nil
	}
	return fmt.Errorf("the coordinators use a protocol older than version %d, which this node "+
		"needs; upgrade choir on all coordinators", protocol.Floor)
}

// proveHead requests a log head, and applies checkFloor to the reply. An idle node learns the
// federation's protocol version only from this call.
func (l *link) proveHead(
	ctx context.Context, req *choirv1.ProveHeadRequest,
) (*choirv1.ProveHeadReply, error) {
	reply, err := choirv1.NewHeadsClient(l.conn).Prove(ctx, req)
	if err != nil && status.Code(err) != codes.Unimplemented {
		return nil, err
	}
	err = checkFloor(reply.GetProtocol())
	l.belowFloor.Store(err != nil)
	return reply, err
}

// poll sends a poll, and fails for as long as the coordinator is known to be below the floor.
func (l *link) poll(ctx context.Context, req *choirv1.PollRequest) (*choirv1.PollReply, error) {
	if l.belowFloor.Load() {
		if _, err := l.proveHead(ctx, &choirv1.ProveHeadRequest{}); err != nil {
			return nil, err
		}
	}
	reply, err := l.Poll(ctx, req)
	switch {
	case err != nil:
	case reply.Task != nil:
		err = checkFloor(reply.Task.Protocol)
	case reply.Orders != nil:
		err = checkFloor(reply.Orders.Protocol)
	}
	return reply, err
}
