package coordinator

import (
	"context"
	"errors"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/overview"
	"choir.example/internal/present/rollout"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	nodeCertificateLife = 7 * 24 * time.Hour
	maxTokenLife        = 30 * 24 * time.Hour
)

// operatorsService implements the RPCs that users call through the CLI and other tools.
type operatorsService struct {
	choirv1.UnimplementedOperatorsServer
	*Coordinator
}

// upkeepService implements the operators' RPCs for backups and deletions.
type upkeepService struct {
	choirv1.UnimplementedUpkeepServer
	*Coordinator
}

// GetRelease returns a release. For a canary, it includes the results that nodes have reported.
func (c operatorsService) GetRelease(
	ctx context.Context, req *choirv1.ReleaseRequest,
) (*choirv1.Release, error) {
	rel, err := c.release(req)
	if newest, _ := c.replica.State().Newest(req.Model); err == nil && rel.Canary != nil &&
		newest.Version == rel.Version {
		c.evaluateCanary(ctx, rel)
	}
	s := c.replica.State()
	if made, ok := s.Release(rel.GetModel(), rel.GetVersion()); err == nil && ok {
		rel.Standing = s.Standing(made)
	}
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

// release returns the description of a release. The evaluations of its variants omit the
// histograms.
func (c *Coordinator) release(req *choirv1.ReleaseRequest) (*choirv1.Release, error) {
	rel, ok := c.replica.State().Release(req.Model, req.Version)
	if req.Version == 0 && rel.Hold != nil {
		if served, serves := c.replica.State().Newest(req.Model); serves {
			rel = served
		}
	}
	if !ok && req.Version == 0 {
		return nil, status.Errorf(codes.NotFound,
			"model %q does not exist, or has no release yet", req.Model)
	}
	if !ok {
		return nil, status.Errorf(codes.NotFound, "model %q has no release %d", req.Model, req.Version)
	}
	out := &choirv1.Release{Model: rel.Model, Version: rel.Version, Job: rel.Job, Round: rel.Round,
		Deleted: rel.Deleted, Recalled: rel.Recalled, From: rel.From, By: rel.By,
		TrainWindow: rel.Train.Message(), JudgeWindow: rel.Validation.Message(),
		Personalise: rel.Personalise, ReplacesPlain: c.replica.State().IsPrivate(rel)}
	out.Forced = rel.Forced
	if rel.Hold != nil {
		out.Held = rel.Hold.Why.String()
	}
	if rel.IsCanary() {
		out.Canary = &choirv1.Canary{Percent: rel.Canary.Percent,
			After: keptRelease(c.replica.State(), rel)}
	}
	if j := c.replica.State().Jobs[rel.Job]; j != nil {
		out.PrunePercent = j.MustSpec().PrunePercent
		out.WindowDays = uint32(j.Declared().Privacy.Window)
	}
	out.Variants = variantStatuses(rel)
	return out, nil
}

// algorithmOf returns a release's architecture and inputs as encoded algorithm settings. It
// normally reads them from the release's job. If the job was deleted or may have changed since the
// release, it reads them from the released model.
func (c *Coordinator) algorithmOf(ctx context.Context, rel *choirv1.Release) ([]byte, error) {
	j := c.replica.State().Jobs[rel.Job]
	var s *fedavg.Settings
	if j != nil && (j.Updated == nil || rel.Version > j.Updated.Over && rel.From == 0) {
		var err error
		if s, err = jobspec.Settings(j.MustSpec()); err != nil {
			return nil, err
		}
		// After a job update, only the file of an external model knows which code trained it.
		if j.Updated == nil || !s.Architecture.IsExternal() {
			return jobspec.Encode(s)
		}
	}
	m, err := c.rounds.LoadModel(ctx, state.Digest(rel.Variants[0].Blob))
	if err != nil {
		return nil, err
	}
	if s == nil {
		s = &fedavg.Settings{Architecture: m.Network.Architecture()}
		if m.Schema != nil && m.Schema.Inputs() != schemas.InputsStandard {
			s.Inputs = m.Schema.Inputs()
		}
	}
	if m.External != nil {
		s.TrainerCode = m.External.CodeSpec()
	}
	return jobspec.Encode(s)
}

func variantStatuses(rel state.Release) (out []*choirv1.Variant) {
	for _, v := range rel.Variants {
		out = append(out, &choirv1.Variant{
			Name: v.Name, Blob: v.Blob[:], Bytes: v.Bytes, Published: v.Published, Reason: v.Reason,
			Evaluation: v.Evaluation.Status(rel.Task()), MadeUp: rel.MadeUp,
		})
	}
	return out
}

// GetBlob streams a public blob. Operators may read the same blobs as nodes.
func (c operatorsService) GetBlob(
	req *choirv1.BlobRequest, stream choirv1.Operators_GetBlobServer,
) error {
	return c.streamPublic(req, stream)
}

// GetStatus returns the status of the cluster as this coordinator sees it. It fails unless the
// leader confirms that this coordinator is up to date. If req.Unconfirmed is set, it returns the
// possibly outdated status instead of failing. The leader's name is empty if no leader was found.
func (c operatorsService) GetStatus(
	ctx context.Context, req *choirv1.StatusRequest,
) (*choirv1.StatusReply, error) {
	staleErr := c.freshness.confirm(ctx)
	if staleErr != nil && !req.Unconfirmed {
		return nil, status.Errorf(codes.Unavailable, "status: %v", staleErr)
	}
	s := c.replica.State()
	leader, _ := c.replica.Leader()
	if errors.Is(staleErr, errNoLeader) {
		leader = ""
	}
	out := &choirv1.StatusReply{
		Cluster: s.Cluster, Leader: leader, Term: c.replica.Term(), Applied: s.Index,
		Nodes: countEnrolled(s), Records: s.Log.Size(), Officers: s.OfficerKeys(), Root: s.Root,
		Protocol: s.Speaks(),
	}
	if staleErr != nil {
		out.Unconfirmed, out.Unread = staleErr.Error(), c.replica.Unapplied()
	}
	if s.Cluster == "" {
		// The state is still empty, as happens when this coordinator starts while most of the
		// others are down. Build the status from its own certificates and the Raft configuration
		// instead.
		root := c.certificates.Load().root
		out.Cluster, out.Root = root.Subject.CommonName, root.Raw
		s = &state.State{Index: s.Index, Coordinators: c.replica.ConfiguredCoordinators()}
	}
	out.Replicas = c.replicaStatuses(ctx, s)
	out.Devices, out.DevicesOnline = c.countDevices(ctx, s)
	return out, nil
}

// replicaStatuses queries the status of every voting coordinator.
func (c *Coordinator) replicaStatuses(
	ctx context.Context, s *state.State,
) (out []*choirv1.ReplicaStatus) {
	load := map[string]float64{}
	for _, m := range c.members.ByLoad() {
		load[m.Name] = m.Load
	}
	answers := c.voterReplies(ctx, s)
	own := answers[c.cfg.Name]
	own.Trouble, own.DiskBytes = c.healthProblem().String(), c.diskUsage.get(c.deps.Now()).bytes
	for _, v := range s.Coordinators {
		r := &choirv1.ReplicaStatus{
			Name: v.Name, Address: v.Address, State: overview.Unreachable, Load: load[v.Name],
			ExpiresMs: expiresMS(leafOf(v), issuerOf(v, answers)),
		}
		if a, ok := answers[v.Name]; ok {
			r.State, r.Applied, r.Protocol, r.Version, r.DiskBytes = "alive", a.Applied,
				protocol.Of(a.Protocol), a.Version, a.DiskBytes
			r.Trouble = reasonpb.Trouble(a).String()
			if !c.replica.HasVote(v.Name) {
				// This coordinator is new and is still copying the Raft log, so it has no vote yet.
				r.State = "joining"
			}
		}
		out = append(out, r)
	}
	return out
}

// countEnrolled returns the number of nodes that are not revoked.
func countEnrolled(s *state.State) (n uint32) {
	for _, x := range s.Nodes {
		if !x.Revoked {
			n++
		}
	}
	return n
}

// GetBundle streams an audit bundle: the whole audit log, with a log head that a majority of the
// voting coordinators has signed.
func (c operatorsService) GetBundle(
	_ *choirv1.BundleRequest, stream choirv1.Operators_GetBundleServer,
) error {
	s := c.replica.State()
	h, err := c.attester.signedHead(stream.Context(), s, len(s.Coordinators))
	if err != nil {
		return status.Errorf(codes.Unavailable, "export audit bundle: %v", err)
	}
	bundle := audit.Bundle{Root: s.FoundingRoot(), Head: h}
	for _, sig := range h.Signatures {
		v, _ := s.Coordinator(sig.Signer)
		bundle.Chains = append(bundle.Chains, audit.Chain{Name: v.Name, Certificates: v.Chain})
	}
	for i := range s.Log.Size() {
		bundle.Records = append(bundle.Records, s.Log.Record(i))
	}
	return blobs.Send(nil, bundle.Encode(), stream.Send)
}
