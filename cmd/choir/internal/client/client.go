// Package client is the client that choir's commands use to call a federation's coordinators.
// ContextFlag.Open returns a Federation, whose calls fail over from one coordinator to the next,
// and Explain turns their errors into messages for users.
//
// A context is a directory that identifies the federation, its addresses and the user:
//
//	context.yaml      the federation's name, root fingerprint and coordinator addresses
//	root.crt          the current and earlier root certificates, and the links between them
//	ROLE.crt ROLE.key the user's certificate and key; ROLE is operator, officer or auditor
//	issued/           certificates issued from this context, and revocation markers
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

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/rpc"
	"choir.example/internal/rpc/dialer"
	choirv1 "choir.example/proto/choir/v1"
)

// ConnectTimeout is the timeout for connecting to one address. When it expires, the client tries
// the next address.
const ConnectTimeout = 5 * time.Second

// Operators returns a client for the Operators service. Each call goes to the first coordinator
// that responds.
func (f *Federation) Operators() choirv1.OperatorsClient {
	return choirv1.NewOperatorsClient(&failoverConn{f})
}

// Upkeep returns a client for backups and deletions.
func (f *Federation) Upkeep() choirv1.UpkeepClient {
	return choirv1.NewUpkeepClient(&failoverConn{f})
}

// Rollouts returns a client for promoting and rolling back releases.
func (f *Federation) Rollouts() choirv1.RolloutsClient {
	return choirv1.NewRolloutsClient(&failoverConn{f})
}

// Orders returns a client for recall orders and erasure orders.
func (f *Federation) Orders() choirv1.OrdersClient {
	return choirv1.NewOrdersClient(&failoverConn{f})
}

// Queries returns a client for aggregate queries over the nodes' rows.
func (f *Federation) Queries() choirv1.QueriesClient {
	return choirv1.NewQueriesClient(&failoverConn{f})
}

// Officers returns a client for the privacy policy and privacy officers' decisions.
func (f *Federation) Officers() choirv1.OfficersClient {
	return choirv1.NewOfficersClient(&failoverConn{f})
}

// Monitoring returns a client for the federation's status overview.
func (f *Federation) Monitoring() choirv1.MonitoringClient {
	return choirv1.NewMonitoringClient(&failoverConn{f})
}

// LiveModels returns the models that have been measured since their release. It returns nil if the
// coordinator cannot tell, because callers can still show a release's own metrics.
func (f *Federation) LiveModels(ctx context.Context) []*choirv1.ModelOverview {
	o, _ := f.Monitoring().GetOverview(ctx, &choirv1.OverviewRequest{})
	return slices.DeleteFunc(o.GetModels(),
		func(m *choirv1.ModelOverview) bool { return m.Live == nil })
}

// Push submits a job that starts from a model file. If a coordinator is unavailable, Push sends the
// job and the model to the next coordinator.
func (f *Federation) Push(
	ctx context.Context, job *choirv1.SubmitJobRequest, model []byte,
) (reply *choirv1.SubmitJobReply, err error) {
	err = (&failoverConn{f}).tryAll(ctx, func(conn *grpc.ClientConn) error {
		defer conn.Close()
		if err := f.checkFloor(ctx, conn); err != nil {
			return err
		}
		reply, err = rpc.Push(ctx, choirv1.NewRolloutsClient(conn), job, model)
		return err
	})
	return reply, err
}

// failoverConn opens a new connection for each call, to the first address that responds. It tries
// the next address only if the call fails with code Unavailable.
type failoverConn struct{ f *Federation }

func (a *failoverConn) dial(address string) (*grpc.ClientConn, error) {
	return rpc.DialOnce(address, a.f.Transport, a.f.TLS("h2"), rpc.ClientOptions()...)
}

// Transport opens a connection without TLS to a coordinator.
func (f *Federation) Transport(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
	defer cancel()
	if f.Dial != nil {
		return f.Dial(ctx, address)
	}
	return dialer.TCP(ctx, address)
}

// tryAll calls f with a connection to each address in turn, until a coordinator responds.
func (a *failoverConn) tryAll(ctx context.Context, f func(conn *grpc.ClientConn) error) error {
	_, err := a.tryFrom(ctx, 0, nil, f)
	return err
}

// tryFrom calls f with a connection to each coordinator in turn, until one of them handles the
// call. It returns the number of the connection attempt that got a response. To resume after a
// failure, pass the number of the next attempt (i) and the errors so far (`failed`).
func (a *failoverConn) tryFrom(
	ctx context.Context, i int, failed unavailableError, f func(conn *grpc.ClientConn) error,
) (int, error) {
	for ; i < 2*len(a.f.Addresses); i++ {
		address, waitLonger, due := a.f.addressForAttempt(i)
		if !due || i >= len(a.f.Addresses) && isServerError(failed) {
			// The loop passes over the addresses twice. The first pass skips addresses that are
			// known to be unresponsive, and the second pass tries only those. Skip the second pass
			// if a coordinator has responded, even with an error.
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

// connect connects to the coordinator at an address. If waitLonger is false, it also checks that
// the coordinator responds within probeTimeout.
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

// addressForAttempt returns the address to try in connection attempt i. The client goes through the
// addresses twice. The first pass skips unresponsive addresses. The second pass retries only those,
// because they may just be slow. If `due` is false, the caller must skip this attempt.
func (f *Federation) addressForAttempt(i int) (address string, waitLonger, due bool) {
	n := len(f.Addresses)
	address, waitLonger = f.Addresses[i%n], i >= n
	_, silent := f.unresponsive.Load(address)
	return address, waitLonger || n == 1, waitLonger == silent
}

// probeTimeout is how long probe waits for a coordinator to respond.
const probeTimeout = 1500 * time.Millisecond

var errNoResponse = errors.New("no response")

// probe checks that a coordinator responds, using a call that every version handles immediately. An
// error from the coordinator counts as a response. Without the probe, the real call would hang on a
// suspended process, which still accepts connections. probe returns errNoResponse on a timeout, or
// the connection error if it cannot connect.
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

// Invoke makes a unary call, with failover.
func (a *failoverConn) Invoke(
	ctx context.Context, method string, args, reply any, opts ...grpc.CallOption,
) error {
	return a.tryAll(ctx, func(conn *grpc.ClientConn) error {
		defer conn.Close()
		defer reportWaiting(a.f.Messages, strings.TrimPrefix(conn.Target(), "passthrough:///"))()
		if err := a.f.checkFloorFor(ctx, conn, method); err != nil {
			return err
		}
		return conn.Invoke(ctx, method, args, reply, opts...)
	})
}

// reportWaiting prints a "still waiting" message after two seconds, and then every ten seconds.
// Call the returned function when the response arrives.
func reportWaiting(w io.Writer, address string) (done func()) {
	answered, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for wait := cli.ProgressDelay; ; wait = 10 * time.Second {
			select {
			case <-answered:
				return
			case <-time.After(wait):
				fmt.Fprintf(w, "still waiting for a response from %s (requests need a majority of the "+
					"coordinators)\n", address)
			}
		}
	}()
	return func() {
		close(answered)
		<-stopped
	}
}

// NewStream opens a server-streaming call. The connection is closed when the stream ends.
func (a *failoverConn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	s := &retryStream{conn: a, ctx: ctx, open: func(conn *grpc.ClientConn) (grpc.ClientStream, error) {
		if err := a.f.checkFloorFor(ctx, conn, method); err != nil {
			return nil, err
		}
		return conn.NewStream(ctx, desc, method,
			append(slices.Clone(opts), grpc.OnFinish(func(error) { go conn.Close() }))...)
	}}
	return s, s.next(0)
}

// retryStream is a stream that fails over to the next address until it has received its first
// reply.
type retryStream struct {
	grpc.ClientStream
	conn *failoverConn
	ctx  context.Context // the stream's context, as in grpc.ClientStream.Context
	open func(conn *grpc.ClientConn) (grpc.ClientStream, error)

	attempt  int // number of the connection attempt that opened the stream
	failed   unavailableError
	request  any
	gotReply bool
}

// next opens the stream to the first coordinator that responds, starting at connection attempt
// number i. If the request was already sent to another coordinator, next sends it again.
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
			// io.EOF is ignored. It only means that the stream has failed, and the next call to
			// RecvMsg reports the actual cause.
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

// SendMsg sends the request and keeps it for retries.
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

// receive waits for the next reply. It prints a message if the first reply is slow to arrive.
func (s *retryStream) receive(m any) error {
	if !s.gotReply {
		defer reportWaiting(s.conn.f.Messages, s.address())()
	}
	return s.ClientStream.RecvMsg(m)
}
