package coordinator

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	headMaxAge  = time.Minute // how long a signed head is cached and served as the newest
	maxPrefixes = 2           // log sizes per request: one for the node's head, one for a proof's head
)

// headsService gives nodes consistency proofs, which show that the audit log extends the log heads
// that they hold.
type headsService struct {
	choirv1.UnimplementedHeadsServer
	*Coordinator
	turn chan *cachedHead // acts as a lock: take the value before collecting signatures
}

// cachedHead is the last log head that was signed in response to a node's request.
type cachedHead struct {
	audit.Head
	roster uint64    // roster version under which a majority signed the head
	tried  time.Time // time of the last attempt to collect signatures
	err    error     // error of that attempt
}

func newHeadsService(c *Coordinator) headsService {
	s := headsService{Coordinator: c, turn: make(chan *cachedHead, 1)}
	s.turn <- &cachedHead{}
	return s
}

// Prove returns a log head that a majority has signed, with a consistency proof for each requested
// log size that the head covers.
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
	record, _ := audit.Decode(s.Restored.Record) // decoding fails if there was no restore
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

// coveringHead returns a signed log head that covers as many of the requested log sizes as the
// local log allows. It also returns a state whose audit log contains all records up to that head.
// If no majority signs a new head, it returns an older one, provided that it is large enough.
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
	s := c.replica.State() // read after the signed heads, so that its log is at least as long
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
		// Other nodes are waiting for this result, so a caller that disconnects must not cancel it.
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
