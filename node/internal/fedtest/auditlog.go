package fedtest

import (
	"context"
	"maps"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Prove returns an inclusion proof for a record, which it appends to the audit log if necessary.
// The named coordinators sign the log head. If no names are given, all coordinators sign it.
func (s *Publisher) Prove(record audit.Record, signers ...string) audit.Proof {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.include(&audit.NodeRevoked{Node: "first"})
	for _, r := range s.History {
		s.include(r)
	}
	leaf := s.include(record)
	return Must(s.log.Prove(leaf, s.head(signers)))
}

// include appends a record unless the log has it, and returns its index.
func (s *Publisher) include(record audit.Record) uint64 {
	encoded := audit.Encode(record)
	if !slices.Contains(s.records, string(encoded)) {
		s.records = append(s.records, string(encoded))
		s.log = s.log.Append(encoded)
	}
	return uint64(slices.Index(s.records, string(encoded)))
}

func (s *Publisher) head(signers []string) audit.Head {
	h := audit.Head{Cluster: "test", Size: s.log.Size(), Root: s.log.Root()}
	if len(signers) == 0 {
		signers = slices.Sorted(maps.Keys(s.Coordinators))
	}
	for _, name := range signers {
		h.Signatures = append(h.Signatures, audit.Signature{Signer: name,
			Signature: seal.Sign(s.Coordinators[name].Key, audit.DomainHead, h.Message())})
	}
	return h
}

// Heads returns the service that proves that the publisher's audit log is append-only.
func (s *Publisher) Heads() choirv1.HeadsServer { return heads{publisher: s} }

type heads struct {
	choirv1.UnimplementedHeadsServer
	publisher *Publisher
}

func (h heads) Prove(
	_ context.Context, req *choirv1.ProveHeadRequest,
) (*choirv1.ProveHeadReply, error) {
	s := h.publisher
	s.mu.Lock()
	defer s.mu.Unlock()
	return ProveHead(s.log, s.head(nil), req), nil
}

// ProveHead returns an honest coordinator's consistency proofs for a log with the given head.
func ProveHead(
	log audit.Log, head audit.Head, req *choirv1.ProveHeadRequest,
) *choirv1.ProveHeadReply {
	reply := &choirv1.ProveHeadReply{Head: head.Encode(), Protocol: protocol.Current}
	for _, size := range req.Sizes {
		p, err := log.ProvePrefix(size, head)
		if err != nil {
			continue
		}
		prefix := &choirv1.LogPrefix{Size: size, Root: p.Root[:]}
		for _, hash := range p.Path {
			prefix.Path = append(prefix.Path, hash[:])
		}
		reply.Prefixes = append(reply.Prefixes, prefix)
	}
	return reply
}
