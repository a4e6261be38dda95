package rounds

import (
	"errors"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/intake"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Ingest receives one update from a node, buffers it and verifies it. It then passes the update to
// the attempt's Collector, which commits updates in batches.
func (rs *Rounds) Ingest(
	stream choirv1.Nodes_UploadServer, s *state.State, key attempt.ID, node string,
	h *choirv1.UploadHeader,
) (*intake.Update, error) {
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
	round := intake.Round{State: s, Job: j.Name, Round: r, Adder: adder}
	if p.Query == nil {
		round.ModelBytes = 4 * int64(p.Network.Size())
	}
	u, err := rs.intake.Receive(stream, h, node, round, k.queue)
	if err != nil {
		return nil, err
	}
	if f := rs.Config.Spooled; f != nil {
		f(key.Job, r, node)
	}
	added, err := k.Add(u)
	if added != u {
		u.Release()
	}
	return added, err
}

// RecordConflict handles a node that uploads a second, different update to the same attempt. It
// verifies the second update and, if the node really signed it, records an incident.
func (rs *Rounds) RecordConflict(
	stream choirv1.Nodes_UploadServer, s *state.State, key attempt.ID, node string,
	h *choirv1.UploadHeader,
) error {
	j := s.Jobs[key.Job]
	r := j.Find(key.Round, key.Number)
	defer rs.intake.Drop(key, node)
	adder, err := rs.adder(stream.Context(), s, j, r)
	if err != nil {
		return err
	}
	round := intake.Round{State: s, Job: j.Name, Round: r, Adder: adder}
	u, err := rs.intake.Receive(stream, h, node, round, make(intake.Slots, 1))
	if err != nil {
		return err
	}
	u.Release()
	counted := r.Accepted[node].Update
	rs.incidents.record(key, node, audit.ReasonEquivocation, counted[:], u.Digest[:])
	return nil
}

// Reject converts the error of a failed upload into the gRPC error for the node. If the update was
// invalid, it also records an incident.
func (rs *Rounds) Reject(key attempt.ID, node string, err error) error {
	var r *intake.RefusedError
	if !errors.As(err, &r) {
		if _, ok := status.FromError(err); ok {
			return err
		}
		return status.Errorf(codes.Unavailable, "upload: %v", err)
	}
	rs.Config.CountUpdates("refused", 1)
	rs.Config.Log.Warn("update rejected", "node", node, "job", key.Job, "round", key.Round, "reason",
		r.Reason, "error", r.Err)
	rs.incidents.record(key, node, r.Reason, r.First, r.Second)
	return status.Errorf(codes.InvalidArgument, "node %s, round %d: %v", node, key.Round, r.Err)
}
