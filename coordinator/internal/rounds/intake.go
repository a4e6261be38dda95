package rounds

import (
	"context"
	"errors"
	"io"
	"time"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// RecordConflict receives an update that differs from the counted one. If the node really signed
// both, that is an incident.
func (rs *Rounds) RecordConflict(
	stream choirv1.Nodes_UploadServer, s *state.State, key Attempt, node string,
	h *choirv1.UploadHeader,
) error {
	j := s.Jobs[key.Job]
	r := j.Find(key.Round, key.Number)
	u, err := rs.receiveUpdate(stream, s, j, r, node, h)
	if err != nil {
		return err
	}
	counted := r.Accepted[node].Update
	rs.incident(key, node, audit.ReasonEquivocation, counted[:], u.Digest[:])
	return nil
}

// Ingest receives, verifies and spools one update, and gives it to the collector.
func (rs *Rounds) Ingest(
	stream choirv1.Nodes_UploadServer, s *state.State, key Attempt, node string,
	h *choirv1.UploadHeader,
) (*VerifiedUpdate, error) {
	j := s.Jobs[key.Job]
	r := j.Find(key.Round, key.Number)
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	k := rs.Collector(key, p.RoundShape(r), p.PerUpdate(r))
	k.BeginUpload()
	defer k.EndUpload()
	u, err := rs.receiveUpdate(stream, s, j, r, node, h)
	if err != nil {
		return nil, err
	}
	if err := rs.spool.put(u.Digest, u.envelope); err != nil {
		return nil, err
	}
	if f := rs.Config.Spooled; f != nil {
		f(key.Job, r, node)
	}
	added, err := k.Add(u)
	if err != nil {
		rs.spool.drop(u.Digest)
	}
	return added, err
}

// receiveUpdate receives and verifies one update when a slot is free.
func (rs *Rounds) receiveUpdate(
	stream choirv1.Nodes_UploadServer, s *state.State, j *state.Job, r *state.Round, node string,
	h *choirv1.UploadHeader,
) (*VerifiedUpdate, error) {
	shape, err := rs.Shape(j, r)
	if err != nil {
		return nil, err
	}
	if limit := rs.envelopeLimit(shape); h.Size == 0 || h.Size > uint64(limit) {
		return nil, refuse(audit.ReasonShape, "envelope of %d bytes, want 1 to %d", h.Size, limit)
	}
	done, err := rs.Config.ReserveUpload(node, int64(h.Size))
	if err != nil {
		return nil, err
	}
	defer done()
	select {
	case rs.uploads <- struct{}{}:
		defer func() { <-rs.uploads }()
	case <-stream.Context().Done():
		return nil, stream.Context().Err()
	}
	envelope, err := receive(stream, int(h.Size))
	if err != nil {
		return nil, err
	}
	rs.Config.CountBytes(len(envelope))
	return rs.verify(s, j, r, node, h, envelope)
}

// envelopeLimit returns the largest envelope that a round accepts: an uncompressed update of the
// round's shape, with room for the header, histograms, signatures and age's framing.
func (rs *Rounds) envelopeLimit(shape fedavg.Shape) int64 {
	n := int64(64<<10) + int64(shape.Scalars)*9 + int64(shape.Evaluations)*(20<<10)
	for _, length := range shape.Vectors {
		n += int64(length) * 4
		if shape.Sparse { // at worst a run for each coordinate, and half as many values
			n += int64(length) * 2
		}
	}
	return min(n+n/256, rs.Config.MaxUpdateBytes)
}

// chunkStall is how long an upload may pause between chunks.
const chunkStall = 10 * time.Second

// firstRoom is the memory that an upload gets at once, in bytes. A larger upload gets more as data
// arrives.
const firstRoom = 8 << 20

// receive reads an envelope of known size and acknowledges each chunk.
func receive(stream choirv1.Nodes_UploadServer, size int) ([]byte, error) {
	envelope := make([]byte, 0, min(size, firstRoom))
	in := newTimedUpload(stream, chunkStall)
	for len(envelope) < size {
		m, err := in.next(stream.Context())
		if errors.Is(err, io.EOF) {
			return nil, status.Errorf(codes.DataLoss, "upload ended after %d of %d bytes", len(envelope),
				size)
		}
		if err != nil {
			return nil, err
		}
		chunk := m.GetChunk()
		if len(chunk) == 0 || len(chunk) > rpc.ChunkBytes || len(envelope)+len(chunk) > size {
			return nil, refuse(audit.ReasonEncoding, "chunk of %d bytes after %d of %d", len(chunk),
				len(envelope), size)
		}
		envelope = append(envelope, chunk...)
		ack := &choirv1.UploadReply{Body: &choirv1.UploadReply_Acknowledged{Acknowledged: uint64(len(envelope))}}
		if err := stream.Send(ack); err != nil {
			return nil, err
		}
	}
	return envelope, nil
}

// Reject returns the error for a node whose upload failed. It also records an incident if the
// update was refused.
func (rs *Rounds) Reject(key Attempt, node string, err error) error {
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

// timedUpload is an upload whose next message must arrive in time, so that a stalled one frees its
// slot.
type timedUpload struct {
	messages chan received
	within   time.Duration
}

type received struct {
	m   *choirv1.UploadRequest
	err error
}

// newTimedUpload reads one message ahead. Its goroutine ends with the stream, when the handler
// returns.
func newTimedUpload(stream choirv1.Nodes_UploadServer, within time.Duration) *timedUpload {
	p := &timedUpload{messages: make(chan received), within: within}
	go func() {
		for {
			m, err := stream.Recv()
			select {
			case p.messages <- received{m, err}:
			case <-stream.Context().Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return p
}

// next returns the next message.
func (p *timedUpload) next(ctx context.Context) (*choirv1.UploadRequest, error) {
	timer := time.NewTimer(p.within)
	defer timer.Stop()
	select {
	case r := <-p.messages:
		return r.m, r.err
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), io.ErrUnexpectedEOF)
	case <-timer.C:
		return nil, status.Errorf(codes.DeadlineExceeded, "upload: nothing came for %v; send again",
			p.within)
	}
}
