// Package client talks to the coordinators of a federation.
//
// A context is a directory that says which federation, at which addresses, and as which person:
//
//	context.yaml      the cluster's name, the root's fingerprint, addresses of coordinators
//	root.crt          certificates of the root and of earlier roots, with links between them
//	ROLE.crt ROLE.key certificate and key of a person; ROLE is operator, officer or auditor
//	issued/           certificates that were issued from here, and which were revoked
//	node.yaml         the configuration of this machine's node
package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/rpc"
	"choir.example/internal/rpc/tunnel"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ConnectTimeout is the time for a connection to one address. After it the next address is tried.
const ConnectTimeout = 5 * time.Second

// Operators is a client for operators' calls to any coordinator that answers.
func (f *Federation) Operators() choirv1.OperatorsClient {
	return choirv1.NewOperatorsClient(&failoverConn{f})
}

// Upkeep is a client for backups and deletions.
func (f *Federation) Upkeep() choirv1.UpkeepClient {
	return choirv1.NewUpkeepClient(&failoverConn{f})
}

// Rollouts is a client for promoting releases and taking them back.
func (f *Federation) Rollouts() choirv1.RolloutsClient {
	return choirv1.NewRolloutsClient(&failoverConn{f})
}

// Orders returns the calls for recalls and erasures.
func (f *Federation) Orders() choirv1.OrdersClient {
	return choirv1.NewOrdersClient(&failoverConn{f})
}

// Queries is a client for questions about the nodes' rows.
func (f *Federation) Queries() choirv1.QueriesClient {
	return choirv1.NewQueriesClient(&failoverConn{f})
}

// Officers is a client for the privacy policy and officers' decisions.
func (f *Federation) Officers() choirv1.OfficersClient {
	return choirv1.NewOfficersClient(&failoverConn{f})
}

// Monitoring is a client for the overview.
func (f *Federation) Monitoring() choirv1.MonitoringClient {
	return choirv1.NewMonitoringClient(&failoverConn{f})
}

// Push submits a job that starts from a model file. It sends both again if a coordinator fails.
func (f *Federation) Push(
	ctx context.Context, job *choirv1.SubmitJobRequest, model []byte,
) (reply *choirv1.SubmitJobReply, err error) {
	err = (&failoverConn{f}).tryAll(ctx, func(conn *grpc.ClientConn) error {
		defer conn.Close()
		reply, err = rpc.Push(ctx, choirv1.NewRolloutsClient(conn), job, model)
		return err
	})
	return reply, err
}

// failoverConn makes a connection for each call, to the first address that answers. It tries the
// next address only if the answer has code Unavailable.
type failoverConn struct{ f *Federation }

func (a *failoverConn) dial(address string) (*grpc.ClientConn, error) {
	return rpc.DialOnce(address, func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
		defer cancel()
		if a.f.Dial != nil {
			return a.f.Dial(ctx, address)
		}
		return tunnel.Dial(ctx, address)
	}, a.f.TLS("h2"), rpc.ClientOptions()...)
}

// tryAll calls f with a connection to each address until one answers.
func (a *failoverConn) tryAll(ctx context.Context, f func(conn *grpc.ClientConn) error) error {
	_, err := a.tryFrom(ctx, 0, nil, f)
	return err
}

// tryFrom is each from the i-th turn on; failed has the errors of the turns before. It returns the
// turn that answered.
func (a *failoverConn) tryFrom(
	ctx context.Context, i int, failed unavailableError, f func(conn *grpc.ClientConn) error,
) (int, error) {
	for ; i < 2*len(a.f.Addresses); i++ {
		address, waitLonger, due := a.f.addressForAttempt(i)
		if !due || i >= len(a.f.Addresses) && isServerError(failed) {
			// a coordinator has answered, so the silent ones need not be asked
			continue
		}
		conn, err := a.connect(ctx, address, waitLonger)
		if errors.Is(err, errNoResponse) && ctx.Err() == nil {
			a.f.unresponsive.Store(address, true)
			continue
		}
		if err == nil {
			err = f(conn)
		}
		if err == nil || ctx.Err() != nil || status.Code(err) != codes.Unavailable {
			return i, err
		}
		failed = append(failed, fmt.Errorf("%s: %w", address, err))
	}
	return i, failed
}

// connect connects to an address. Unless waitLonger is true, it first checks that the coordinator
// answers quickly.
func (a *failoverConn) connect(
	ctx context.Context, address string, waitLonger bool,
) (*grpc.ClientConn, error) {
	conn, err := a.dial(address)
	if err != nil || waitLonger {
		return conn, err
	}
	if err := probe(ctx, conn); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// addressForAttempt returns the address to try in the i-th turn. First all addresses come in order,
// then again those that were silent, because they may only be slow. due is false if the address is
// skipped in this turn.
func (f *Federation) addressForAttempt(i int) (address string, waitLonger, due bool) {
	n := len(f.Addresses)
	address, waitLonger = f.Addresses[i%n], i >= n
	_, silent := f.unresponsive.Load(address)
	return address, waitLonger || n == 1, waitLonger == silent
}

// probeTimeout is the time for a coordinator's first answer.
const probeTimeout = 1500 * time.Millisecond

var errNoResponse = errors.New("no answer")

// probe makes a call that every version answers at once, if only with a refusal. Without it,
// the real call would wait for a stopped process, which still accepts connections. It returns
// errNoResponse if there is no answer, or the error of the connection.
func probe(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := choirv1.NewEnrolmentClient(conn).Membership(ctx, &choirv1.MembershipRequest{})
	switch {
	case status.Code(err) == codes.DeadlineExceeded:
		return errNoResponse
	case errors.As(err, new(*rpc.NoResponseError)):
		return err
	}
	return nil
}

// Invoke makes one call.
func (a *failoverConn) Invoke(
	ctx context.Context, method string, args, reply any, opts ...grpc.CallOption,
) error {
	return a.tryAll(ctx, func(conn *grpc.ClientConn) error {
		defer conn.Close()
		defer reportWaiting(a.f.Messages, strings.TrimPrefix(conn.Target(), "passthrough:///"))()
		return conn.Invoke(ctx, method, args, reply, opts...)
	})
}

// reportWaiting prints after two seconds, and then every ten, that there is no answer yet. Call
// done when there is one.
func reportWaiting(w io.Writer, address string) (done func()) {
	answered, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for wait := cli.ProgressDelay; ; wait = 10 * time.Second {
			select {
			case <-answered:
				return
			case <-time.After(wait):
				fmt.Fprintf(w, "no answer from %s yet; waiting (the cluster cannot decide anything without "+
					"a majority of its coordinators)\n", address)
			}
		}
	}()
	return func() {
		close(answered)
		<-stopped
	}
}

// NewStream opens a stream of replies to one request. The connection ends with the stream.
func (a *failoverConn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	s := &retryStream{conn: a, ctx: ctx, open: func(conn *grpc.ClientConn) (grpc.ClientStream, error) {
		return conn.NewStream(ctx, desc, method,
			append(slices.Clone(opts), grpc.OnFinish(func(error) { go conn.Close() }))...)
	}}
	return s, s.next(0)
}

// retryStream is a stream that tries the next address until the first reply.
type retryStream struct {
	grpc.ClientStream
	conn *failoverConn
	ctx  context.Context // the stream's, like grpc.ClientStream.Context
	open func(conn *grpc.ClientConn) (grpc.ClientStream, error)

	attempt  int // which turn
	failed   unavailableError
	request  any
	gotReply bool
}

// next opens the stream in the i-th turn or a later one, and sends the request again.
func (s *retryStream) next(i int) (err error) {
	s.attempt, err = s.conn.tryFrom(s.ctx, i, s.failed, func(conn *grpc.ClientConn) error {
		stream, err := s.open(conn)
		if err != nil {
			_ = conn.Close()
			return err
		}
		s.ClientStream = stream
		if s.request == nil {
			return nil
		}
		if err := stream.SendMsg(s.request); err != nil && !errors.Is(err, io.EOF) {
			// RecvMsg returns the reason
			return err
		}
		return stream.CloseSend()
	})
	return err
}

func (s *retryStream) address() string {
	address, _, _ := s.conn.f.addressForAttempt(s.attempt)
	return address
}

// SendMsg sends the request.
func (s *retryStream) SendMsg(m any) error {
	s.request = m
	return s.ClientStream.SendMsg(m)
}

// RecvMsg receives the next reply.
func (s *retryStream) RecvMsg(m any) error {
	for {
		err := s.receive(m)
		if s.gotReply || s.ctx.Err() != nil || status.Code(err) != codes.Unavailable {
			s.gotReply = true
			return err
		}
		s.failed = append(s.failed, fmt.Errorf("%s: %w", s.address(), err))
		if err := s.next(s.attempt + 1); err != nil {
			return err
		}
	}
}

// receive waits for the next reply. While it waits for the first one, it prints that.
func (s *retryStream) receive(m any) error {
	if !s.gotReply {
		defer reportWaiting(s.conn.f.Messages, s.address())()
	}
	return s.ClientStream.RecvMsg(m)
}
