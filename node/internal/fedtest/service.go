package fedtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// Service is a mock coordinator whose responses are defined by a test. An RPC whose handler is nil
// returns Unimplemented.
type Service struct {
	choirv1.UnimplementedNodesServer
	choirv1.UnimplementedEnrolmentServer
	OnEnrol   func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply, error)
	OnRenew   func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error)
	OnEnded   func(*choirv1.MembershipRequest) bool
	OnPoll    func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error)
	OnUpload  func(choirv1.Nodes_UploadServer) error
	OnOutcome func(*choirv1.OutcomeRequest) (*choirv1.Outcome, error)
	OnBlob    func(*choirv1.BlobRequest, choirv1.Nodes_GetBlobServer) error
	OnRelease func(*choirv1.ReleaseRequest) (*choirv1.Release, error)
	Masking   choirv1.MaskingServer
	Register  func(*grpc.Server) // registers additional gRPC services
	Orders    choirv1.OrdersServer
	Heads     choirv1.HeadsServer
}

func (s *Service) Enrol(ctx context.Context, r *choirv1.EnrolRequest) (*choirv1.EnrolReply, error) {
	if s.OnEnrol == nil {
		return s.UnimplementedEnrolmentServer.Enrol(ctx, r)
	}
	return s.OnEnrol(ctx, r)
}

func (s *Service) Renew(ctx context.Context, r *choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
	if s.OnRenew == nil {
		return s.UnimplementedEnrolmentServer.Renew(ctx, r)
	}
	return s.OnRenew(r)
}

func (s *Service) Membership(
	ctx context.Context, r *choirv1.MembershipRequest,
) (*choirv1.MembershipReply, error) {
	if s.OnEnded == nil {
		return s.UnimplementedEnrolmentServer.Membership(ctx, r)
	}
	return &choirv1.MembershipReply{Ended: s.OnEnded(r)}, nil
}

func (s *Service) Poll(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
	if s.OnPoll == nil {
		return s.UnimplementedNodesServer.Poll(ctx, r)
	}
	reply, err := s.OnPoll(ctx, r)
	return withProtocol(reply), err
}

// withProtocol states the current protocol version wherever a test's reply has none.
func withProtocol(reply *choirv1.PollReply) *choirv1.PollReply {
	if reply.GetTask() == nil && reply.GetOrders() == nil {
		return reply
	}
	reply = proto.CloneOf(reply)
	if reply.Task != nil {
		reply.Task.Protocol = cmp.Or(reply.Task.Protocol, protocol.Current)
	}
	if reply.Orders != nil {
		reply.Orders.Protocol = cmp.Or(reply.Orders.Protocol, protocol.Current)
	}
	return reply
}

func (s *Service) Upload(stream choirv1.Nodes_UploadServer) error {
	if s.OnUpload == nil {
		return s.UnimplementedNodesServer.Upload(stream)
	}
	return s.OnUpload(stream)
}

func (s *Service) GetOutcome(
	ctx context.Context, r *choirv1.OutcomeRequest,
) (*choirv1.Outcome, error) {
	if s.OnOutcome == nil {
		return s.UnimplementedNodesServer.GetOutcome(ctx, r)
	}
	return s.OnOutcome(r)
}

func (s *Service) GetBlob(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
	if s.OnBlob == nil {
		return s.UnimplementedNodesServer.GetBlob(r, stream)
	}
	return s.OnBlob(r, stream)
}

func (s *Service) GetRelease(
	ctx context.Context, r *choirv1.ReleaseRequest,
) (*choirv1.Release, error) {
	if s.OnRelease == nil {
		return s.UnimplementedNodesServer.GetRelease(ctx, r)
	}
	return s.OnRelease(r)
}

// Drain receives and acknowledges an upload, and returns its header and envelope.
func Drain(stream choirv1.Nodes_UploadServer) (*choirv1.UploadHeader, []byte, error) {
	first, err := stream.Recv()
	if err != nil {
		return nil, nil, err
	}
	h := first.GetHeader()
	if h.GetResume() {
		if err := stream.Send(&choirv1.UploadReply{Body: &choirv1.UploadReply_Offset{}}); err != nil {
			return h, nil, err
		}
	}
	var envelope []byte
	for uint64(len(envelope)) < h.GetSize() {
		m, err := stream.Recv()
		if err != nil {
			return h, envelope, err
		}
		envelope = append(envelope, m.GetChunk()...)
		if err := stream.Send(Acknowledge(uint64(len(envelope)))); err != nil {
			return h, envelope, err
		}
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		return h, envelope, fmt.Errorf("the upload is larger than its header declared: %v", err)
	}
	return h, envelope, nil
}

// Acknowledge returns a response that acknowledges n bytes of an upload.
func Acknowledge(n uint64) *choirv1.UploadReply {
	return &choirv1.UploadReply{Body: &choirv1.UploadReply_Acknowledged{Acknowledged: n}}
}

// OutcomeReply returns the final response of an upload, which carries its outcome.
func OutcomeReply(out *choirv1.Outcome) *choirv1.UploadReply {
	return &choirv1.UploadReply{Body: &choirv1.UploadReply_Outcome{Outcome: out}}
}

// Hold is a poll handler for a coordinator that has no tasks. It waits for the requested time and
// then returns an empty response.
func Hold(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
	_ = pause.For(ctx, time.Duration(r.WaitMs)*time.Millisecond)
	return &choirv1.PollReply{}, nil
}

// Chunks returns a handler for blob downloads that sends the given chunks, from the requested
// offset. The first chunk announces the total size.
func Chunks(
	total uint64, chunks ...[]byte,
) func(*choirv1.BlobRequest, choirv1.Nodes_GetBlobServer) error {
	return func(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
		m := &choirv1.BlobChunk{Total: total, Offset: r.Offset}
		skip := int(r.Offset)
		if r.Offset > 0 && r.Offset >= total {
			return status.Error(codes.OutOfRange, "the offset is beyond the end of the blob")
		}
		for _, c := range chunks {
			if skip > 0 && skip >= len(c) {
				skip -= len(c)
				continue
			}
			m.Data = c[skip:]
			if err := stream.Send(m); err != nil {
				return err
			}
			m = &choirv1.BlobChunk{}
			skip = 0
		}
		return nil
	}
}

// CountingCoordinator adds a coordinator that responds to each upload with a receipt. It sends the
// digest of each update to the given channel.
func (p *Federation) CountingCoordinator(name string, got chan<- [32]byte) *Service {
	s := &Service{}
	cred := p.Coordinator(name, s)
	s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
		h, _, err := Drain(stream)
		if err != nil {
			return err
		}
		r := ReceiptFor(Header("node-01"), [32]byte(h.Update))
		got <- r.Update
		return stream.Send(OutcomeReply(SignedReceipt(cred, name, r)))
	}
	return s
}
