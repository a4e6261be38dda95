package coordinator

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"choir.example/coordinator/internal/meter"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// A job's traffic is the encoded size of the messages that nodes exchange with coordinators for its
// rounds. It is measured in the gRPC interceptors, which see every message. A model download is
// therefore included regardless of which call delivers it.

// countCall adds a node's unary call to its job's traffic. reply is nil if the call failed.
func (c *Coordinator) countCall(ctx context.Context, req, reply any) {
	if who := caller(ctx); who.Role == seal.RoleNode {
		if job := cmp.Or(c.jobOf(reply, who.Name), c.jobOf(req, who.Name)); job != "" {
			c.meter.Of(job).Add(encodedSize(req), encodedSize(reply))
		}
	}
}

// countStream wraps a gRPC stream so that the sizes of its messages are added to a job's traffic.
// If the caller is not a node, it returns the stream unchanged.
func (c *Coordinator) countStream(s grpc.ServerStream) grpc.ServerStream {
	if caller(s.Context()).Role != seal.RoleNode {
		return s
	}
	return &countedStream{ServerStream: s, coordinator: c}
}

// countedStream adds the sizes of a gRPC stream's messages to a job's traffic. The stream's first
// request determines the job.
type countedStream struct {
	grpc.ServerStream
	coordinator *Coordinator
	// begun is true once the first request has arrived. It needs no lock, because only RecvMsg uses
	// it.
	begun bool
	// counter is the job's traffic counter. It is atomic because SendMsg and RecvMsg may run
	// concurrently.
	counter atomic.Pointer[meter.Counter]
}

func (s *countedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	if !s.begun {
		c := s.coordinator
		s.begun = true
		s.counter.Store(c.meter.Of(c.jobOf(m, caller(s.Context()).Name)))
	}
	s.counter.Load().Add(encodedSize(m), 0)
	return nil
}

func (s *countedStream) SendMsg(m any) error {
	size := encodedSize(m)
	err := s.ServerStream.SendMsg(m)
	if err == nil {
		s.counter.Load().Add(0, size)
	}
	return err
}

func encodedSize(message any) int {
	m, _ := message.(proto.Message)
	return proto.Size(m)
}

// jobOf returns the name of the job to which a message from or to a node belongs, or "" if there is
// none.
func (c *Coordinator) jobOf(message any, node string) string {
	switch m := message.(type) {
	case *choirv1.PollRequest:
		return m.GetWorking().GetKey().GetJob()
	case *choirv1.PollReply:
		return m.GetTask().GetKey().GetJob()
	case *choirv1.UploadRequest:
		return m.GetHeader().GetKey().GetJob()
	case *choirv1.BlobRequest:
		if len(m.GetId()) == len(state.Digest{}) {
			return jobOfBlob(c.replica.State(), state.Digest(m.Id), node)
		}
	case interface{ GetKey() *choirv1.RoundKey }:
		return m.GetKey().GetJob()
	}
	return ""
}

// jobOfBlob returns the job for which a node is downloading a blob, so that the download counts
// toward that job's traffic. The job's latest round must have invited the node and must use the
// blob. If several jobs match, it prefers one that is still waiting for the node's update.
// Remaining ties are broken by name.
func jobOfBlob(s *state.State, id state.Digest, node string) (job string) {
	lacks := false
	for name, j := range s.Jobs {
		r := j.Current()
		if r == nil || !rounds.HasWork(j) || j.Wakes > 0 || !r.Invites(node) {
			continue
		}
		named := []state.Digest{r.Model, r.Shadow, r.Strategy, j.Statistics}
		if !slices.Contains(named, id) && !slices.Contains(r.Candidates, id) &&
			schemaBlob(j.MustSpec()) != id {
			continue
		}
		_, counted := r.Accepted[node]
		if open := !r.Over() && !counted; job == "" || open && !lacks || open == lacks && name < job {
			job, lacks = name, open
		}
	}
	return job
}

// meteredPeers wraps the call in which the leader asks the other coordinators which nodes are
// online. The replies also carry each coordinator's traffic counters, which meteredPeers records.
// The leader makes this call before each round anyway, so collecting the counters needs no extra
// call.
type meteredPeers struct{ *Coordinator }

func (p meteredPeers) AskResponsive(
	ctx context.Context, voters []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	replies := p.peers.AskResponsive(ctx, voters, req)
	p.meter.RecordPeers(req.Job, replies)
	return replies
}
