package coordinator

import (
	"bytes"
	"context"
	"encoding/json"

	"choir.example/coordinator/state"
	"choir.example/internal/job/protect"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// successionsService implements the RPC that a node calls after restoring rows from a backup, so
// that the rows' privacy spending carries over.
type successionsService struct {
	choirv1.UnimplementedSuccessionsServer
	*Coordinator
}

// Succeed records that the caller takes over another node's privacy budget account. It returns the
// spending that the audit log shows for the restored rows.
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
	case r.From == "" && r.Basis == audit.BasisUnspent:
		return &choirv1.SucceedReply{}, checkNoOtherSpender(s, r.Node)
	case s.Nodes[r.From].Key == nil || len(req.Key) > 0 && !bytes.Equal(req.Key, s.Nodes[r.From].Key):
		return nil, status.Errorf(codes.NotFound, "node %.64q was never a member of this federation",
			r.From)
	case r.From != r.Node: // nothing to commit if a node only recovers its own lost ledger
		if err := c.commitSuccession(ctx, r); err != nil {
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
	return &choirv1.SucceedReply{Spent: spent, Entered: entered, Jobs: jobs}, err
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

func (c successionsService) commitSuccession(ctx context.Context, r *audit.Succeeded) error {
	s := c.replica.State()
	known, err := s.CheckSuccession(r) // check first, so that a rejection uses no Raft entry
	// If the rows have spent no budget and the protocol version is too old to record the takeover,
	// skip the commit instead of requiring an upgrade.
	if err == nil && !known &&
		(r.Basis != audit.BasisUnspent || protocol.Successions.In(s.Speaks())) {
		err = c.proposer.Commit(ctx, &choirv1.Command{Body: &choirv1.Command_SucceedNode{
			SucceedNode: &choirv1.SucceedNode{Record: audit.Encode(r), TimeMs: c.deps.Now().UnixMilli()},
		}}, nil)
	}
	if err != nil {
		return rpcError("take over privacy budget", err)
	}
	return nil
}

// checkNoOtherSpender handles a backup that does not name the node it came from. It returns an
// error if any node other than the caller has spent privacy budget.
func checkNoOtherSpender(s *state.State, caller string) error {
	for node := range s.Nodes {
		if node != caller && s.Ledger.HasPaid(node) {
			return status.Error(codes.FailedPrecondition,
				"the audit log shows that other nodes have spent privacy budget on private jobs")
		}
	}
	return nil
}
