package coordinator

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"choir.example/coordinator/internal/meter"
	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// A job's traffic is the encoded size of the messages that nodes exchange with coordinators for its
// rounds. It is counted in the interceptors, so a model is counted whichever message carries it.

// countCall adds a node's unary call to its job's traffic. reply is nil if the call failed.
func (c *Coordinator) countCall(ctx context.Context, req, reply any) {
	if who := caller(ctx); who.Role == seal.RoleNode {
		if job := cmp.Or(c.jobOf(reply, who.Name), c.jobOf(req, who.Name)); job != "" {
			c.meter.Of(job).Add(encodedSize(req), encodedSize(reply))
		}
	}
}

// countStream wraps a stream that a node has opened, so that its messages are counted. It returns
// other streams unchanged.
func (c *Coordinator) countStream(s grpc.ServerStream) grpc.ServerStream {
	if caller(s.Context()).Role != seal.RoleNode {
		return s
	}
	return &countedStream{ServerStream: s, coordinator: c}
}

// countedStream adds a stream's messages to the traffic of the job to which the first request
// refers.
type countedStream struct {
	grpc.ServerStream
	coordinator *Coordinator
	begun       bool                          // accessed only by RecvMsg
	counter     atomic.Pointer[meter.Counter] // SendMsg and RecvMsg may run concurrently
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

// jobOfBlob returns the job whose latest round has invited the node and references the blob. If
// several jobs match, it prefers a job that is still waiting for the node's update, and then the
// first in name order.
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

// meteredPeers queries the other coordinators about nodes, and records the traffic counters in
// their replies. The leader makes this query before each round anyway, so the counters need no
// extra call.
type meteredPeers struct{ *Coordinator }

func (p meteredPeers) AskResponsive(
	ctx context.Context, voters []state.Coordinator, req *choirv1.PresenceRequest,
) map[string]*choirv1.PresenceReply {
	replies := p.peers.AskResponsive(ctx, voters, req)
	p.meter.RecordPeers(req.Job, replies)
	return replies
}
