package coordinator

import (
	"bytes"
	"context"
	"time"

	"choir.example/internal/job/protect"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// officersService implements the RPCs for privacy officers.
type officersService struct {
	choirv1.UnimplementedOfficersServer
	*Coordinator
}

// GetPolicy returns the current privacy policy.
func (c officersService) GetPolicy(
	context.Context, *choirv1.PolicyRequest,
) (*choirv1.Policy, error) {
	s := c.replica.State()
	policy := &choirv1.Policy{OfficerRequired: s.Policy.Required,
		Epsilon: s.Policy.Epsilon, Delta: s.Policy.Delta, NextDecision: s.NextDecision(),
		HideAmong: s.Policy.Masks.HideAmong, Colluders: s.Policy.Masks.Colluders,
		Protocol: s.Speaks()}
	if spent, ok := s.HighestDeviceSpending(protect.TotalsDelta(s.Policy.Delta)); ok {
		policy.HighestDevice = &choirv1.NodeStatus{Name: spent.Node}
		addSpending(policy.HighestDevice, spent)
	}
	return policy, nil
}

// Decide commits the caller's signed decision.
func (c officersService) Decide(
	ctx context.Context, req *choirv1.DecideRequest,
) (*choirv1.DecideReply, error) {
	record, err := audit.Decode(req.Record)
	d, ok := record.(*audit.Decision)
	if err != nil || !ok || d.Officer != caller(ctx).Name || !bytes.Equal(d.Key, caller(ctx).Key) {
		return nil, status.Error(codes.InvalidArgument,
			"decide: the record is not a valid decision, or its officer name and key are not the caller's")
	}
	before := c.replica.State()
	if d.Job != "" && before.Jobs[d.Job] == nil {
		return nil, status.Errorf(codes.NotFound, "job %q does not exist", d.Job)
	}
	recorded := func(s *state.State) bool {
		for i := before.Log.Size(); i < s.Log.Size(); i++ {
			if bytes.Equal(s.Log.Record(i), req.Record) {
				return true
			}
		}
		return false
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_Decide{
		Decide: &choirv1.Decide{Record: req.Record, TimeMs: c.deps.Now().UnixMilli()}}}
	if err := c.proposer.Commit(ctx, cmd, recorded); err != nil {
		return nil, rpcError("decision", err)
	}
	return &choirv1.DecideReply{}, nil
}

// requireOfficer makes an officer's approval of jobs mandatory for the whole federation, by
// committing this rule to the Raft log. It does nothing if Config.OfficerRequired is false or the
// rule is already in force.
func (c *Coordinator) requireOfficer(ctx context.Context) error {
	if !c.cfg.OfficerRequired || c.replica.State().Policy.Required {
		return nil
	}
	return c.proposer.Commit(ctx, &choirv1.Command{Body: &choirv1.Command_RequireOfficer{
		RequireOfficer: &choirv1.RequireOfficer{Coordinator: c.cfg.Name}}}, nil)
}

// announceOfficer commits the rule that jobs need an officer's approval, if Config.OfficerRequired
// is set. It waits until the federation's protocol has reached the floor, and then retries until
// the commit succeeds.
func (c *Coordinator) announceOfficer(ctx context.Context) {
	for c.cfg.OfficerRequired && ctx.Err() == nil {
		_, err := c.replica.Wait(ctx, (*state.State).ReachedFloor)
		if err == nil && c.requireOfficer(ctx) == nil {
			return
		}
		pause.For(ctx, time.Second)
	}
}
