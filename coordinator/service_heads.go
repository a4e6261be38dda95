package coordinator

import (
	"context"
	"slices"
	"time"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// headMaxAge is how long a cached log head is reused after the audit log has grown. It applies
	// when a node asks for the newest log head.
	headMaxAge = time.Minute
	// maxPrefixes is the maximum number of consistency proofs that a node may request in one call.
	// A node needs two: one for its stored log head, and one for a log head that it has just
	// received.
	maxPrefixes = 2
)

// headsService lets nodes verify that the audit log has not been rewritten. It provides Merkle
// consistency proofs, which show that the current log is an extension of the log that a node saw
// earlier.
type headsService struct {
	choirv1.UnimplementedHeadsServer
	*Coordinator
	// The turn channel holds the cached log head and also serves as its lock. Receive the value
	// before collecting signatures, and send it back afterwards.
	turn chan *cachedHead
}

// cachedHead is the last log head that was signed in response to a node's request.
type cachedHead struct {
	audit.Head
	roster uint64    // version of the roster whose coordinators signed the head
	tried  time.Time // time of the last attempt to collect signatures
	err    error     // error from the last attempt to collect signatures, or nil
}

func newHeadsService(c *Coordinator) headsService {
	s := headsService{Coordinator: c, turn: make(chan *cachedHead, 1)}
	s.turn <- &cachedHead{}
	return s
}

// Prove returns a log head that a majority of the coordinators has signed. The request lists
// earlier sizes of the audit log. For each size, Prove adds a proof that the signed log extends the
// log of that size. Sizes larger than the signed log get no proof.
func (c headsService) Prove(
	ctx context.Context, req *choirv1.ProveHeadRequest,
) (*choirv1.ProveHeadReply, error) {
	if len(req.Sizes) > maxPrefixes || slices.Contains(req.Sizes, 0) {
		return nil, status.Errorf(codes.InvalidArgument,
			"prove head: invalid list of log sizes; expected at most %d sizes, each greater than 0",
			maxPrefixes)
	}
	s, h, err := c.coveringHead(ctx, req)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "prove head: %v", err)
	}
	reply, sizes := &choirv1.ProveHeadReply{Head: h.Encode(), Protocol: s.Speaks()}, req.Sizes
	// If the federation was never restored from a backup, the record is empty and decoding fails.
	// The error is ignored, because the check below handles that case.
	record, _ := audit.Decode(s.Restored.Record)
	if r, ok := record.(*audit.Restored); ok && r.Number > req.Restore {
		reply.Restored, sizes = s.Restored.Record, append(slices.Clip(sizes), r.Records)
	}
	for _, size := range sizes {
		if size > h.Size {
			continue
		}
		p, err := s.Log.ProvePrefix(size, h)
		if err != nil {
			return nil, status.Errorf(codes.Internal, "prove head: %v", err)
		}
		prefix := &choirv1.LogPrefix{Size: size, Root: p.Root[:]}
		for _, hash := range p.Path {
			prefix.Path = append(prefix.Path, hash[:])
		}
		reply.Prefixes = append(reply.Prefixes, prefix)
	}
	return reply, nil
}

// coveringHead returns a log head that a majority of the coordinators has signed. The request lists
// sizes of the audit log, and the head covers the largest of them. If this coordinator's log is not
// that long, the head covers the whole log. If signing a new head fails, coveringHead falls back to
// the cached head, provided that it is large enough.
//
// It also returns a state whose audit log contains all records up to the head.
func (c headsService) coveringHead(
	ctx context.Context, req *choirv1.ProveHeadRequest,
) (*state.State, audit.Head, error) {
	var held *cachedHead
	select {
	case held = <-c.turn:
		defer func() { c.turn <- held }()
	case <-ctx.Done():
		return nil, audit.Head{}, ctx.Err()
	}
	attested := c.attester.latest.Load()
	// Read the state only after loading the signed log heads above. This order ensures that the
	// state's audit log contains every record that those heads cover.
	s := c.replica.State()
	if held.roster != s.RosterVersion() {
		*held = cachedHead{roster: s.RosterVersion()}
	}
	if attested.roster == held.roster && attested.Size > held.Size {
		held.Head = attested.Head
	}
	need := max(1, min(slices.Max(append([]uint64{0}, req.Sizes...)), s.Log.Size()))
	age := time.Since(held.tried)
	stale := req.Newest && held.Size < s.Log.Size() && age >= headMaxAge
	if stale || held.Size < need && (held.err == nil || age >= attestRetry) {
		// The signed head is cached and shared with other nodes' calls. Keep collecting signatures
		// even if this caller disconnects.
		h, err := c.attester.signedHead(context.WithoutCancel(ctx), s, s.Majority())
		held.tried, held.err = time.Now(), err
		if err == nil {
			held.Head = h
		}
	}
	if held.Size < need && held.err != nil {
		return nil, audit.Head{}, held.err
	}
	return s, held.Head, nil
}

// ownHead returns the encoded head of the applied audit log, signed only by this coordinator.
func (c nodesService) ownHead(s *state.State) []byte {
	if s.Log.Size() == 0 {
		return nil
	}
	h := audit.Head{Cluster: s.Cluster, Size: s.Log.Size(), Root: s.Log.Root()}
	h.Signatures = []audit.Signature{c.attester.signHead(h)}
	return h.Encode()
}
