package coordinator

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"choir.example/internal/job/protect"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// successionsService implements the RPC that a node calls after it has restored rows from a backup.
// The RPC ensures that the privacy budget already spent on these rows still counts, even if they
// now belong to a different node.
type successionsService struct {
	choirv1.UnimplementedSuccessionsServer
	*Coordinator
}

// Succeed records that the calling node has restored another node's rows. The privacy budget that
// the other node has spent then counts as spent by the caller. The reply states the amount spent,
// according to the audit log.
func (c successionsService) Succeed(
	ctx context.Context, req *choirv1.SucceedRequest,
) (*choirv1.SucceedReply, error) {
	record, _ := audit.Decode(req.Record)
	r, ok := record.(*audit.Succeeded)
	if !ok || r.Node != caller(ctx).Name {
		return nil, status.Error(codes.InvalidArgument,
			"take over privacy budget: the record is not a valid succession record, or does not name the "+
				"calling node as the successor")
	}
	s := c.replica.State()
	switch {
	case r.From != r.Node && (device.IsName(r.Node) || device.IsName(r.From)):
		return nil, status.Error(codes.FailedPrecondition,
			"rows cannot move to or from a device; import them again instead")
	case r.From == "" && r.Basis == audit.BasisUnspent:
		return &choirv1.SucceedReply{}, checkNoOtherSpender(s, r.Node)
	case s.NodeKey(r.From) == nil || len(req.Key) > 0 && !bytes.Equal(req.Key, s.NodeKey(r.From)):
		return nil, status.Errorf(codes.NotFound, "node %.64q was never a member of this federation",
			r.From)
	// The rows have moved to a different node, so commit the transfer. A node that only recovers
	// its own lost ledger needs no commit.
	case r.From != r.Node:
		if err := c.commitSuccession(ctx, r, req.Replacement); err != nil {
			return nil, err
		}
	}
	l := c.replica.State().Ledger
	holders := append(l.Holders(r.Succession), r.From)
	highest, entered := l.MostOf(holders)
	spent, err := json.Marshal(highest)
	if err != nil {
		return nil, err
	}
	jobs, err := json.Marshal(paidByJob(l, holders))
	replaced := slices.ContainsFunc(c.replica.State().Replacements,
		func(x state.Replacement) bool { return x.From == r.From && x.Node == r.Node })
	return &choirv1.SucceedReply{Spent: spent, Entered: entered, Jobs: jobs, Replaced: replaced}, err
}

// paidByJob returns, for each job, the maximum privacy spending among the given nodes.
func paidByJob(l audit.Ledger, nodes []string) map[string]protect.Spent {
	jobs := map[string]protect.Spent{}
	for job, a := range l.Accounts {
		for _, node := range nodes {
			if days := a.Days[node]; days != nil {
				jobs[job] = jobs[job].Max(protect.Spent{Days: days.Rounds, Entry: days.Entry})
			} else if paid, ok := a.Paid[node]; ok {
				jobs[job] = jobs[job].Max(protect.Spent{Rounds: paid.Rounds})
			}
		}
	}
	return jobs
}

func (c successionsService) commitSuccession(
	ctx context.Context, r *audit.Succeeded, replacement []byte,
) error {
	s := c.replica.State()
	// Validate the transfer before proposing it, so that an invalid request adds no entry to the
	// Raft log.
	known, err := s.CheckSuccession(r)
	if err == nil && !known {
		cmd := &choirv1.SucceedNode{Record: audit.Encode(r), TimeMs: c.deps.Now().UnixMilli(),
			Replacement: replacement}
		err = c.proposer.Commit(ctx,
			&choirv1.Command{Body: &choirv1.Command_SucceedNode{SucceedNode: cmd}}, nil)
	}
	if err != nil {
		return rpcError("take over privacy budget", err)
	}
	return nil
}

// checkNoOtherSpender returns an error if any node other than the caller has spent privacy budget.
// It is used when the caller restores a backup of unknown origin. Such a backup could come from any
// node. Its rows can be assumed to have spent no budget only if no other node has spent any.
func checkNoOtherSpender(s *state.State, caller string) error {
	for node := range s.Nodes {
		if node != caller && s.Ledger.HasPaid(node) {
			return status.Error(codes.FailedPrecondition,
				"the audit log shows that other nodes have spent privacy budget on private jobs")
		}
	}
	return nil
}
