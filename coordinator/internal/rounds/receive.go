package rounds

import (
	"crypto/sha256"
	"errors"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/internal/job/encoding"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// RecordConflict receives an update that differs from the counted one. If the node really signed
// both, that is an incident.
func (rs *Rounds) RecordConflict(
	stream choirv1.Nodes_UploadServer, s *state.State, key attempt.ID, node string,
	h *choirv1.UploadHeader,
) error {
	j := s.Jobs[key.Job]
	r := j.Find(key.Round, key.Number)
	defer rs.spool.drop(sender{key, node})
	u, err := rs.receiveUpdate(stream, s, j, r, node, h, make(places, 1))
	if err != nil {
		return err
	}
	u.leave()
	counted := r.Accepted[node].Update
	rs.incident(key, node, audit.ReasonEquivocation, counted[:], u.Digest[:])
	return nil
}

// Ingest receives, verifies and spools one update, and gives it to the collector.
func (rs *Rounds) Ingest(
	stream choirv1.Nodes_UploadServer, s *state.State, key attempt.ID, node string,
	h *choirv1.UploadHeader,
) (*VerifiedUpdate, error) {
	j := s.Jobs[key.Job]
	r := j.Find(key.Round, key.Number)
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	adder, err := rs.adder(stream.Context(), s, j, r)
	if err != nil {
		return nil, err
	}
	k := rs.Collector(key, adder, p.PerUpdate(r))
	k.BeginUpload()
	defer k.EndUpload()
	u, err := rs.receiveUpdate(stream, s, j, r, node, h, k.room)
	if err != nil {
		return nil, err
	}
	if f := rs.Config.Spooled; f != nil {
		f(key.Job, r, node)
	}
	added, err := k.Add(u)
	if added != u {
		u.leave()
	}
	return added, err
}

// receiveUpdate receives one update, and verifies it when its turn has come. The update keeps a
// place in room until it leaves.
func (rs *Rounds) receiveUpdate(
	stream choirv1.Nodes_UploadServer, s *state.State, j *state.Job, r *state.Round, node string,
	h *choirv1.UploadHeader, room places,
) (*VerifiedUpdate, error) {
	adder, err := rs.adder(stream.Context(), s, j, r)
	if err != nil {
		return nil, err
	}
	if limit := rs.envelopeLimit(adder); h.Size == 0 || h.Size > uint64(limit) {
		return nil, refuse(audit.ReasonShape, "envelope of %d bytes, want 1 to %d", h.Size, limit)
	}
	if n := len(h.Envelope); n != 0 && n != sha256.Size {
		return nil, refuse(audit.ReasonEncoding, "the envelope's digest has %d bytes", n)
	}
	done, err := rs.Config.ReserveUpload(node, int64(h.Size))
	if err != nil {
		return nil, err
	}
	defer done()
	in := &upload{rounds: rs, stream: stream, header: h, node: node}
	return in.take(room, func(envelope *spooled) (*VerifiedUpdate, error) {
		rs.Config.CountBytes(int(envelope.size()))
		return rs.verify(s, j, r, adder, node, h, envelope)
	})
}

// envelopeLimit returns the largest envelope that a round accepts: its largest payload, with room
// for signatures and age's framing.
func (rs *Rounds) envelopeLimit(adder encoding.Adder) int64 {
	n := adder.Limit() + 4<<10
	return min(n+n/256, rs.Config.MaxUpdateBytes)
}

// Reject returns the error for a node whose upload failed. It also records an incident if the
// update was refused.
func (rs *Rounds) Reject(key attempt.ID, node string, err error) error {
	var r *refusedUpdate
	if !errors.As(err, &r) {
		if _, ok := status.FromError(err); ok {
			return err
		}
		return status.Errorf(codes.Unavailable, "upload: %v", err)
	}
	rs.Config.CountUpdates("refused", 1)
	rs.Config.Log.Warn("update refused", "node", node, "job", key.Job, "round", key.Round, "reason",
		r.reason, "error", r.err)
	rs.incident(key, node, r.reason, r.first, r.second)
	return status.Errorf(codes.InvalidArgument, "node %s, round %d: %v", node, key.Round, r.err)
}
