package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// peersService implements the RPCs that coordinators call on each other.
type peersService struct {
	choirv1.UnimplementedPeersServer
	*Coordinator
}

// Propose appends a peer's command to the log, if this coordinator is the leader and the peer is
// allowed to propose that command.
func (c peersService) Propose(
	ctx context.Context, req *choirv1.ProposeRequest,
) (*choirv1.ProposeReply, error) {
	if err := checkProposal(caller(ctx), c.replica.State().Cluster, req.Command); err != nil {
		return nil, status.Errorf(codes.PermissionDenied, "propose: %v", err)
	}
	// An older coordinator does not hold its commands back until the floor is adopted.
	if cmd, err := state.DecodeCommand(req.Command); err == nil {
		if err := c.replica.State().MayPropose(cmd); err != nil {
			return nil, status.Errorf(codes.Unavailable, "propose: %v", err)
		}
		// The leader sends the log, so it must reach an applicant too.
		if approval := cmd.GetApproveCoordinator(); approval != nil {
			if err := c.checkApplicant(ctx, c.replica.State(), approval.Name); err != nil {
				return &choirv1.ProposeReply{Refused: err.Error()}, nil
			}
		}
	}
	index, err := c.replica.Propose(ctx, req.Command)
	reply := &choirv1.ProposeReply{Index: index}
	var refused *cluster.RefusedError
	switch {
	case err == nil:
		return reply, nil
	case errors.As(err, &refused):
		reply.Refused, reply.Stale = refused.Error(), errors.Is(err, state.ErrStale)
		var twice *state.DuplicateError
		if errors.As(err, &twice) {
			reply.Duplicates = twice.Nodes
		}
		return reply, nil
	}
	return nil, status.Errorf(codes.Unavailable, "propose: %v", err)
}

// checkProposal prevents one coordinator from impersonating another. It rejects a proposed command
// in these cases:
//
//   - The command announces another coordinator's epoch key.
//   - The command announces an epoch key with an invalid signature.
//   - The command attributes a batch of updates to another coordinator.
//
// Malformed commands pass this check, because state.Apply rejects them later.
func checkProposal(who seal.Identity, cluster string, command []byte) error {
	cmd, err := state.DecodeCommand(command)
	if err != nil {
		return nil
	}
	switch b := cmd.Body.(type) {
	case *choirv1.Command_AnnounceEpoch:
		k := b.AnnounceEpoch.GetKey()
		if k.GetCoordinator() != who.Name || !seal.VerifyEpochKey(who.Key, cluster, who.Name,
			k.GetEpoch(), k.GetRecipient(), k.GetSignature()) {
			return fmt.Errorf("coordinator %s announced an invalid epoch key for %q; a coordinator may "+
				"announce only its own key, and must sign it", who.Name,
				k.GetCoordinator())
		}
	case *choirv1.Command_AcceptBatch:
		if b.AcceptBatch.Coordinator != who.Name {
			return fmt.Errorf("coordinator %s proposed a batch that belongs to %q",
				who.Name, b.AcceptBatch.Coordinator)
		}
	}
	return nil
}

// Presence returns this coordinator's status and the nodes that have recently contacted it. The
// request can also ask for other information, such as the progress of a masked round or the nodes'
// health reports.
func (c peersService) Presence(
	_ context.Context, req *choirv1.PresenceRequest,
) (*choirv1.PresenceReply, error) {
	s := c.replica.State()
	reply := c.selfStatus(s)
	if req.Masking != "" {
		reply.Masking = c.rounds.MaskingReport(req.Masking)
		return reply, nil
	}
	if req.TrainerFailures {
		reply.TrainerFailures = c.presence.LocalTrainerFailures(req.Job)
		return reply, nil
	}
	if len(req.Conditions) > 0 {
		reply.Conditions = c.presence.LocalConditions(req.Conditions)
		return reply, nil
	}
	// Add this coordinator's health and disk usage, except in requests about a specific job. Such
	// requests are frequent during rounds and do not need this information.
	if req.Declined == nil && req.Job == "" {
		reply.Trouble, reply.TroubleCause = reasonpb.Encode(c.healthProblem())
		reply.DiskBytes = c.diskUsage.get(c.deps.Now()).bytes
	}
	reply.Traffic = c.meter.LocalReading(req.Job)
	if req.Resign {
		reply.Resignation = c.resign(s)
	}
	if req.Canary != nil {
		reply.Serving = c.canaries.Of(req.Canary, c.deps.Now())
	}
	if s.Cluster != "" && c.usesAgreedCertificates(s) {
		// Sign the roster only once this coordinator has installed the certificates that the roster
		// lists for it. Nodes that accept the roster expect those certificates in TLS handshakes.
		r := s.PresentRoster()
		reply.Roster, reply.RosterSignature = r.Version,
			r.Sign(c.cfg.Name, c.certificates.Load().key()).Signature
	}
	c.presence.FillReply(req, reply)
	return reply, nil
}

// PutBlob stores a blob from a peer. It responds only after the blob is durable.
func (c peersService) PutBlob(stream choirv1.Peers_PutBlobServer) error {
	return c.blobs.ServePut(stream)
}

// FetchBlob streams any blob to a peer.
func (c peersService) FetchBlob(
	req *choirv1.BlobRequest, stream choirv1.Peers_FetchBlobServer,
) error {
	return c.blobs.ServeFetch(req, stream)
}

// SignHead signs the head of the local audit log at the requested size, provided that its Merkle
// root matches the caller's.
func (c peersService) SignHead(
	ctx context.Context, req *choirv1.SignHeadRequest,
) (*choirv1.SignHeadReply, error) {
	s, err := c.replica.Wait(ctx, func(s *state.State) bool { return s.Log.Size() >= req.Size })
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "sign log head of size %d: %v", req.Size, err)
	}
	root, err := s.Log.RootAt(req.Size)
	if err != nil || !bytes.Equal(root[:], req.Root) {
		return nil, status.Errorf(codes.DataLoss,
			"sign log head of size %d: this replica's Merkle root is %x, not %x", req.Size, root, req.Root)
	}
	sig := c.attester.signHead(audit.Head{Cluster: s.Cluster, Size: req.Size, Root: root})
	return &choirv1.SignHeadReply{
		Signature: &choirv1.Signature{Signer: sig.Signer, Signature: sig.Signature}, Chain: c.ownChain(),
	}, nil
}

// Committed returns the commit index, after a majority has confirmed that this coordinator is still
// the leader.
func (c peersService) Committed(
	ctx context.Context, _ *choirv1.CommittedRequest,
) (*choirv1.CommittedReply, error) {
	c.handover.calls.arrived(caller(ctx).Name)
	index, err := c.replica.ReadIndex(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "read commit index: %v", err)
	}
	return &choirv1.CommittedReply{Index: index}, nil
}

// selfStatus returns the status that this coordinator reports to its peers.
func (c *Coordinator) selfStatus(s *state.State) *choirv1.PresenceReply {
	return &choirv1.PresenceReply{Applied: s.Index, Issuer: c.certificates.Load().issuer.Certificate,
		Protocol: protocol.Current, Version: c.deps.Version}
}
