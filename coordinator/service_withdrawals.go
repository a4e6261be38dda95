package coordinator

import (
	"context"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

type withdrawalsService struct {
	choirv1.UnimplementedWithdrawalsServer
	*Coordinator
}

// Withdraw commits a node's withdrawal from the federation, unless it is already in the log, and
// returns the proof that it was committed.
func (c withdrawalsService) Withdraw(
	ctx context.Context, req *choirv1.WithdrawRequest,
) (*choirv1.WithdrawReply, error) {
	s := c.replica.State()
	r, err := s.Withdrawal(req.Record)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "withdraw: %v", err)
	}
	if s.Member(r.Node).Withdrawn == 0 {
		cmd := &choirv1.Command{Body: &choirv1.Command_WithdrawNode{WithdrawNode: &choirv1.WithdrawNode{
			Record: req.Record, TimeMs: c.deps.Now().UnixMilli()}}}
		if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
			return nil, rpcError("withdraw", err)
		}
		c.deps.Log.Info("a node has withdrawn from the federation", "node", r.Node)
	}
	proof, err := c.proveWithdrawal(ctx, c.replica.State(), r.Node)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable,
			"withdraw: the withdrawal was recorded, but its proof is not available yet: %v", err)
	}
	return &choirv1.WithdrawReply{Proof: proof}, nil
}

func (c *Coordinator) proveWithdrawal(
	ctx context.Context, s *state.State, node string,
) ([]byte, error) {
	head, err := c.attester.signedHead(ctx, s, s.Majority())
	if err != nil {
		return nil, err
	}
	proof, err := s.Log.Prove(s.Member(node).Withdrawn, head)
	return proof.Encode(), err
}
