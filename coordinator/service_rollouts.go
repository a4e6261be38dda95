package coordinator

import (
	"cmp"
	"context"
	"fmt"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/canary"
	"choir.example/coordinator/internal/monitor"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// rolloutsService implements the RPCs with which operators control which release nodes serve.
type rolloutsService struct {
	choirv1.UnimplementedRolloutsServer
	*Coordinator
}

// RollBack republishes the model of an earlier release under a new version number. That release
// may be held.
func (c rolloutsService) RollBack(
	ctx context.Context, req *choirv1.RollBackRequest,
) (*choirv1.Release, error) {
	s := c.replica.State()
	old, ok := s.Release(req.Model, req.Version)
	if !ok || req.Version == 0 {
		return nil, status.Errorf(codes.NotFound, "model %q has no release %d", req.Model, req.Version)
	}
	before, _ := s.Release(req.Model, 0)
	// made() returns the version of the release that this rollback creates, or 0 if that release
	// does not exist yet.
	made := func(s *state.State) (version uint64) {
		for _, r := range s.Releases[req.Model] {
			if r.Version > before.Version && r.From == req.Version {
				version = r.Version
			}
		}
		return version
	}
	cmd := &choirv1.RollBack{Model: req.Model, Version: req.Version, CanaryPercent: req.CanaryPercent,
		By: caller(ctx).Name, Held: req.Held}
	doing := "roll back"
	if req.Held {
		doing = "release"
		if j := s.Jobs[old.Job]; j != nil {
			cmd.CanaryPercent = cmp.Or(req.CanaryPercent, j.MustSpec().CanaryPercent)
		}
	}
	if err := c.proposer.Commit(ctx,
		&choirv1.Command{Body: &choirv1.Command_RollBack{RollBack: cmd}},
		func(s *state.State) bool { return made(s) > 0 }); err != nil {
		return nil, rpcError(doing, err)
	}
	return c.release(&choirv1.ReleaseRequest{Model: req.Model, Version: made(c.replica.State())})
}

// Promote rolls a canary release out to all nodes. Unless req.Force is set, it rejects a canary
// that performs worse than the previous release or has too little data for a comparison.
func (c rolloutsService) Promote(
	ctx context.Context, req *choirv1.PromoteRequest,
) (*choirv1.Release, error) {
	newest, ok := c.replica.State().Newest(req.Model)
	if !ok {
		return nil, status.Errorf(codes.NotFound, "model %q has no release", req.Model)
	}
	rel, err := c.release(&choirv1.ReleaseRequest{Model: req.Model, Version: newest.Version})
	if err != nil {
		return nil, err
	}
	if rel.Canary != nil && !req.Force {
		if err := promotionError(rel, c.evaluateCanary(ctx, rel)); err != nil {
			return nil, err
		}
	}
	cmd := &choirv1.PromoteRelease{Model: req.Model, Version: newest.Version, By: caller(ctx).Name,
		Forced: req.Force}
	promoted := func(s *state.State) bool {
		r, _ := s.Release(req.Model, newest.Version)
		return newest.IsCanary() && !r.IsCanary()
	}
	if err := c.proposer.Commit(ctx,
		&choirv1.Command{Body: &choirv1.Command_PromoteRelease{PromoteRelease: cmd}},
		promoted); err != nil {
		return nil, rpcError("promote", err)
	}
	return rel, nil
}

// Push submits a job that starts from a model file uploaded by the operator.
func (c rolloutsService) Push(stream choirv1.Rollouts_PushServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	req := first.GetJob()
	if req == nil {
		return status.Error(codes.InvalidArgument, "push: the first message contains no job")
	}
	var tooLarge error
	file, _, err := blobs.Receive(func() (*choirv1.BlobChunk, error) {
		m, err := rpc.NextOfModel(stream, req)
		if err == nil && m.GetModel() == nil {
			err = status.Error(codes.InvalidArgument, "push: a message contains no model data")
		}
		// Check that the model fits in memory before receiving all of it. Only the first chunk
		// gives the total size.
		if total := m.GetModel().GetTotal(); err == nil && total > 0 {
			_, tooLarge = c.checkMemory(req.Spec, total)
			err = tooLarge
		}
		return m.GetModel(), err
	})
	if tooLarge != nil {
		return tooLarge
	}
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "push: %v", err)
	}
	reply, err := c.submit(stream.Context(), req,
		func() error { return c.rounds.StartFromFile(stream.Context(), req.Spec, file) })
	if err != nil {
		return err
	}
	return stream.SendAndClose(reply)
}

// keptRelease returns the version that the nodes outside a canary keep. It returns 0 if they have
// none, because that version was recalled and no later release has replaced it.
func keptRelease(s *state.State, r state.Release) uint64 {
	before, _ := s.Release(r.Model, r.Canary.After)
	if newest, _ := s.Newest(r.Model); before.Recalled > 0 && newest.Canary.After == before.Version {
		return 0
	}
	return r.Canary.After
}

// evaluateCanary collects the nodes' reports about a canary from all coordinators, adds their
// totals to rel, and compares the canary with the previous release.
func (c *Coordinator) evaluateCanary(ctx context.Context, rel *choirv1.Release) canary.Verdict {
	s := c.replica.State()
	ref := &choirv1.ReleaseRef{Model: rel.Model, Version: rel.Version}
	reports := c.canaries.Of(ref, c.deps.Now())
	for _, reply := range c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{Canary: ref}) {
		reports = append(reports, reply.Serving...)
	}
	rel.Canary.Own = canary.Sum(reports, rel.Version)
	rel.Canary.Before = canary.Sum(reports, rel.Canary.After)
	r, _ := s.Release(rel.Model, rel.Version)
	// The canary was promoted while the reports were being collected, so there is nothing left to
	// compare.
	if !r.IsCanary() {
		return canary.Verdict{}
	}
	nodes := c.nodeFacts(ctx, s)
	if why := monitor.WhyNoCanaryCounts(s, r, nodes); why != "" {
		// The serving metrics of this canary must not be shown, so keep only the number of nodes.
		// Some nodes may have reported metrics anyway, because they reported before the restriction
		// applied.
		rel.Canary.Own = &choirv1.ServingSum{Nodes: rel.Canary.Own.Nodes}
		rel.Canary.Before = &choirv1.ServingSum{Nodes: rel.Canary.Before.Nodes}
		rel.Canary.Objection = why + "; use --force to promote it anyway"
		return canary.Verdict{NoData: why}
	}
	// The outcomes of recommenders of baskets, of events and of sequences are not comparable.
	if before, _ := s.Release(rel.Model, rel.Canary.After); before.Log() != r.Log() {
		for _, sum := range []*choirv1.ServingSum{rel.Canary.Own, rel.Canary.Before} {
			sum.Examples, sum.Correct, sum.Loss = 0, 0, 0
		}
	}
	v := canary.Compare(rel.Canary.Own, rel.Canary.Before)
	if missing := monitor.MissingCanaryCounts(nodes); v.Unknown != "" && missing != "" {
		v.Unknown += "; " + missing
	}
	rel.Canary.Objection = v.Worse + v.Unknown
	return v
}

// promotionError returns an error that explains why a canary should not be promoted. It returns nil
// if the verdict allows promotion.
func promotionError(rel *choirv1.Release, v canary.Verdict) error {
	reason := rpc.CanaryWorse
	why := fmt.Sprintf("is worse than release %d: %s", rel.Canary.After, v.Worse)
	switch {
	case v.NoData != "":
		reason, why = rpc.CanaryNoData, "cannot be evaluated: "+v.NoData
	case v.Unknown != "":
		reason, why = rpc.CanaryUnknown, "cannot be evaluated yet: "+v.Unknown
	case v.Worse == "":
		return nil
	}
	return rpc.WithReason(status.Error(codes.FailedPrecondition,
		fmt.Sprintf("promote: release %d of %s %s", rel.Version, rel.Model, why)), reason)
}
