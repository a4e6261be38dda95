package coordinator

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/mechanism"
	"choir.example/internal/platform/memory"
	"choir.example/internal/present/rollout"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	nodeCertificateLife = 7 * 24 * time.Hour
	maxTokenLife        = 30 * 24 * time.Hour
)

// enrolmentService is open to callers without a certificate.
type enrolmentService struct {
	choirv1.UnimplementedEnrolmentServer
	*Coordinator
}

// Enrol admits a node that proves the secret of a token and the possession of its own key.
func (c enrolmentService) Enrol(
	ctx context.Context, req *choirv1.EnrolRequest,
) (*choirv1.EnrolReply, error) {
	if !seal.VerifyEnrolment(req.PublicKey, req.TokenId, req.Name, req.Proof) {
		return nil, status.Error(codes.InvalidArgument, "enrol: the request is not signed by its own key")
	}
	secret := sha256.Sum256(req.TokenSecret)
	cmd := &choirv1.Command{Body: &choirv1.Command_Enrol{Enrol: &choirv1.Enrol{
		TokenId: req.TokenId, SecretHash: secret[:], Name: req.Name, PublicKey: req.PublicKey,
		TimeMs: c.deps.Now().UnixMilli(),
	}}}
	if _, err := c.rehearse(ctx, req.TokenId, cmd); err != nil {
		return nil, rpcError("enrol", err)
	}
	done, err := c.enrolling(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	err = c.proposer.Commit(ctx, cmd, nil)
	if err != nil {
		return nil, rpcError("enrol", err)
	}
	own := c.certificates.Load()
	chain, err := own.issuer.CertifyNode(req.Name, req.PublicKey, c.deps.Now(), nodeCertificateLife)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "enrol: %v", err)
	}
	return &choirv1.EnrolReply{Chain: chain, Root: own.root.Raw}, nil
}

// rehearse applies an enrolment or a request to join to a copy of the state. The callers have no
// certificate yet, so a request that would be refused, or would change nothing, must not take a
// place in the log. An unknown token passes, because another coordinator may just have made it.
func (c enrolmentService) rehearse(
	ctx context.Context, token string, cmd *choirv1.Command,
) (news bool, err error) {
	b, err := state.Encode(cmd)
	if err != nil {
		return false, &cluster.RefusedError{Err: err}
	}
	within, cancel := context.WithTimeout(ctx, newsTimeout)
	defer cancel()
	s, err := c.replica.Wait(within, func(s *state.State) bool { _, ok := s.Tokens[token]; return ok })
	if err != nil {
		s = c.replica.State()
	}
	next, refused := state.Apply(s, s.Index, c.replica.Term(), b)
	if refused != nil && next.Log.Size() == s.Log.Size() {
		return false, &cluster.RefusedError{Err: refused}
	}
	return next.Log.Size() != s.Log.Size(), nil
}

// rpcError maps the errors of commands to gRPC codes. No other function does.
func rpcError(doing string, err error) error {
	code := codes.Unavailable
	switch {
	case errors.Is(err, state.ErrToken):
		code = codes.PermissionDenied
	case errors.Is(err, state.ErrExists):
		code = codes.AlreadyExists
	case errors.Is(err, state.ErrStale), errors.Is(err, state.ErrCohort),
		errors.Is(err, state.ErrBudget), errors.Is(err, state.ErrState),
		errors.Is(err, state.ErrProtocol):
		code = codes.FailedPrecondition
	case cluster.IsRefusal(err):
		code = codes.InvalidArgument
	}
	if errors.Is(err, state.ErrState) || strings.HasPrefix(err.Error(), doing) {
		// It names the action itself. If it gives a reason too, the words of ErrState add nothing.
		return status.Error(code, strings.Replace(err.Error(), state.ErrState.Error()+": ", "", 1))
	}
	return status.Errorf(code, "%s: %v", doing, err)
}

// operatorsService is what people and their tools call.
type operatorsService struct {
	choirv1.UnimplementedOperatorsServer
	*Coordinator
}

// upkeepService is what operators call for backups and deletions.
type upkeepService struct {
	choirv1.UnimplementedUpkeepServer
	*Coordinator
}

// SubmitJob commits a job, which then starts by itself.
func (c operatorsService) SubmitJob(
	ctx context.Context, req *choirv1.SubmitJobRequest,
) (*choirv1.SubmitJobReply, error) {
	return c.submit(ctx, req, func() error { return c.rounds.StartFromRelease(ctx, req.Spec) })
}

// submit commits a job. start gives it the model that it starts from, if there is one.
func (c *Coordinator) submit(
	ctx context.Context, req *choirv1.SubmitJobRequest, start func() error,
) (*choirv1.SubmitJobReply, error) {
	needs, err := c.checkMemory(req.Spec, 0)
	if err != nil {
		return nil, err
	}
	sets, err := rounds.TakePublicSets(req)
	if err == nil {
		err = start()
	}
	if err == nil {
		err = state.CheckSpec(req.Spec)
	}
	if err == nil {
		err = c.rounds.CheckPublicSets(req.Spec, sets)
	}
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "submit job: %v", err)
	}
	for _, s := range sets {
		if _, err := c.rounds.StoreBlob(ctx, s.CSV); err != nil {
			return nil, rpcError("submit job", err)
		}
	}
	if req.FitDuration && c.replica.State().Speaks() >= protocol.V3 {
		req.Spec.LongestMs = uint64(rounds.LongestAttempt.Milliseconds())
	}
	cmd := &choirv1.SubmitJob{Spec: req.Spec, TimeMs: c.deps.Now().UnixMilli()}
	if cmd.Baseline, err = c.rounds.FirstBaseline(ctx, req.Spec); err != nil {
		return nil, rpcError("submit job", err)
	}
	if len(req.Spec.StartModel) > 0 || c.replica.State().Speaks() >= protocol.V2 {
		cmd.By = caller(ctx).Name
		if cmd.Prices, err = state.Prices(req.Spec); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "submit job: %v", err)
		}
	}
	if c.replica.State().Speaks() >= protocol.V3 {
		if cmd.Reads, err = state.Reads(req.Spec); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "submit job: %v", err)
		}
	}
	if err := c.fitIntoLog(ctx, cmd); err != nil {
		return nil, err
	}
	if err := c.requireOfficer(ctx); err != nil {
		return nil, rpcError("submit job", err)
	}
	err = c.proposer.Commit(ctx, &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}},
		func(s *state.State) bool { return submitted(s, cmd.Spec) })
	if errors.Is(err, state.ErrExists) && c.replica.State().Deleted[req.Spec.Name] {
		return nil, rpc.WithReason(rpcError("submit job", err), rpc.NameDeleted)
	}
	if err != nil {
		return nil, rpcError("submit job", err)
	}
	if s, err := jobspec.Settings(req.Spec); err == nil {
		c.deps.Log.Info("job has "+mechanism.Of(s.Privacy).Promise(s.Privacy), "job", req.Spec.Name,
			"memory", memory.Size(needs))
	}
	return &choirv1.SubmitJobReply{Name: req.Spec.Name}, nil
}

// submitted reports whether the state holds a job with exactly this specification.
func submitted(s *state.State, spec *choirv1.JobSpec) bool {
	j, ok := s.Jobs[spec.Name]
	return ok && proto.Equal(j.MustSpec(), spec)
}

// GetRelease describes a release. For the newest one, if only some nodes get it, it adds how they do
// with it.
func (c operatorsService) GetRelease(
	ctx context.Context, req *choirv1.ReleaseRequest,
) (*choirv1.Release, error) {
	rel, err := c.release(req)
	if newest, _ := c.replica.State().Newest(req.Model); err == nil && rel.Canary != nil &&
		newest.Version == rel.Version {
		c.judge(ctx, rel)
	}
	s := c.replica.State()
	if err == nil && req.Fleet {
		rel.Fleet = rollout.Groups(c.nodeStatuses(ctx, s, s.NodeNames(), []string{req.Model}), req.Model)
	}
	if err == nil && req.Algorithm && !rel.Deleted {
		if rel.Algorithm, err = c.algorithmOf(ctx, rel); err != nil {
			return nil, rpcError("get release", err)
		}
	}
	return rel, err
}

// release describes a release; the evaluations of its variants come without histograms.
func (c *Coordinator) release(req *choirv1.ReleaseRequest) (*choirv1.Release, error) {
	rel, ok := c.replica.State().Release(req.Model, req.Version)
	if !ok && req.Version == 0 {
		return nil, status.Errorf(codes.NotFound, "model %q has no release yet", req.Model)
	}
	if !ok {
		return nil, status.Errorf(codes.NotFound, "model %q has no release %d", req.Model, req.Version)
	}
	out := &choirv1.Release{Model: rel.Model, Version: rel.Version, Job: rel.Job, Round: rel.Round,
		Deleted: rel.Deleted, Recalled: rel.Recalled, From: rel.From, By: rel.By}
	if rel.IsCanary() {
		out.Canary = &choirv1.Canary{Percent: rel.Canary.Percent, After: rel.Canary.After}
	}
	if j := c.replica.State().Jobs[rel.Job]; j != nil {
		out.PrunePercent = j.MustSpec().PrunePercent
	}
	out.Variants = variantStatuses(rel)
	return out, nil
}

func variantStatuses(rel state.Release) (out []*choirv1.Variant) {
	for _, v := range rel.Variants {
		out = append(out, &choirv1.Variant{
			Name: v.Name, Blob: v.Blob[:], Bytes: v.Bytes, Published: v.Published, Reason: v.Reason,
			Evaluation: evaluationStatus(rel.Task(), v.Evaluation), MadeUp: rel.MadeUp,
		})
	}
	return out
}

// GetBlob streams what nodes may read, too.
func (c operatorsService) GetBlob(
	req *choirv1.BlobRequest, stream choirv1.Operators_GetBlobServer,
) error {
	return c.streamPublic(stream.Context(), req, stream.Send)
}

// GetStatus describes the cluster as this coordinator sees it. If no leader confirms that, it
// answers only if the request allows it, and names no leader.
func (c operatorsService) GetStatus(
	ctx context.Context, req *choirv1.StatusRequest,
) (*choirv1.StatusReply, error) {
	doubt := c.confirm(ctx)
	if doubt != nil && !req.Unconfirmed {
		return nil, status.Errorf(codes.Unavailable, "status: %v", doubt)
	}
	s := c.replica.State()
	leader, _ := c.replica.Leader()
	if errors.Is(doubt, errNoLeader) {
		leader = ""
	}
	out := &choirv1.StatusReply{
		Cluster: s.Cluster, Leader: leader, Term: c.replica.Term(), Applied: s.Index,
		Nodes: enrolled(s), Records: s.Log.Size(), Officers: s.OfficerKeys(), Root: s.Root,
		Protocol: s.Speaks(),
	}
	if doubt != nil {
		out.Unconfirmed, out.Unread = doubt.Error(), c.replica.Unapplied()
	}
	if s.Cluster == "" {
		// a coordinator that started alone has only its own certificates and raft's list
		root := c.certificates.Load().root
		out.Cluster, out.Root = root.Subject.CommonName, root.Raw
		s = &state.State{Index: s.Index, Coordinators: c.replica.ConfiguredCoordinators()}
	}
	load := map[string]float64{}
	for _, m := range c.members.ByLoad() {
		load[m.Name] = m.Load
	}
	answers := c.answers(ctx, s)
	own := answers[c.cfg.Name]
	own.Trouble, own.DiskBytes = c.trouble(), c.usage.look(c.deps.Now()).bytes
	for _, v := range s.Coordinators {
		r := &choirv1.ReplicaStatus{
			Name: v.Name, Address: v.Address, State: "unreachable", Load: load[v.Name],
			ExpiresMs: expiresMS(leafOf(v), issuerOf(v, answers)),
		}
		if a, ok := answers[v.Name]; ok {
			r.State, r.Applied, r.Protocol, r.Version, r.DiskBytes = "alive", a.Applied,
				protocol.Of(a.Protocol), a.Version, a.DiskBytes
			r.Trouble = a.Trouble
			if !c.replica.HasVote(v.Name) {
				r.State = "joining" // it has no vote yet: it is still getting the log
			}
		}
		out.Replicas = append(out.Replicas, r)
	}
	if req.OlderNodes {
		c.addOlder(ctx, out)
	}
	return out, nil
}

// enrolled counts the nodes that were not revoked.
func enrolled(s *state.State) (n uint32) {
	for _, x := range s.Nodes {
		if !x.Revoked {
			n++
		}
	}
	return n
}
