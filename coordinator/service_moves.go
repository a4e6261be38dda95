package coordinator

import (
	"context"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type movesService struct {
	choirv1.UnimplementedMovesServer
	*Coordinator
}

// Finish commits the destruction of a moved node's rows. The caller is anonymous, so only a valid,
// new record reaches the Raft log.
func (c movesService) Finish(
	ctx context.Context, req *choirv1.FinishMoveRequest,
) (*choirv1.FinishMoveReply, error) {
	s := c.replica.State()
	r, err := s.CheckDestruction(req.Record)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "finish move: %v", err)
	}
	if !s.Moves.IsFinished(r.Node) {
		cmd := &choirv1.Command{Body: &choirv1.Command_FinishMove{FinishMove: &choirv1.FinishMove{
			Record: req.Record, TimeMs: c.deps.Now().UnixMilli()}}}
		if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
			return nil, rpcError("finish move", err)
		}
	}
	return &choirv1.FinishMoveReply{}, nil
}
