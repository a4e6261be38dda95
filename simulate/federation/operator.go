package federation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"choir.example/internal/rpc"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Operator returns a client that uses an operator's certificate. Each call goes to a running
// coordinator, and fails with code Unavailable if no coordinator can respond. A stream also fails
// if its coordinator is killed.
func (f *Federation) Operator() choirv1.OperatorsClient {
	return choirv1.NewOperatorsClient(&failoverConn{f})
}

// Rollouts is like Operator, but returns a client for promoting and rolling back releases.
func (f *Federation) Rollouts() choirv1.RolloutsClient {
	return choirv1.NewRolloutsClient(&failoverConn{f})
}

// Encoders is like Operator, but returns a client for uploading the pretrained encoders that jobs
// use.
func (f *Federation) Encoders() choirv1.EncodersClient {
	return choirv1.NewEncodersClient(&failoverConn{f})
}

// failoverConn opens a new connection for each call, trying the running coordinators in order.
type failoverConn struct{ f *Federation }

var errNoCoordinator = status.Error(codes.Unavailable, "no coordinator is running")

// addresses returns the addresses of the running coordinators.
func (a *failoverConn) addresses() (all []string) {
	a.f.mu.Lock()
	defer a.f.mu.Unlock()
	for _, v := range a.f.voters {
		if a.f.running[v.Name] != nil {
			all = append(all, v.Address)
		}
	}
	return all
}

func (a *failoverConn) connect(address string, wait bool) (*grpc.ClientConn, error) {
	a.f.mu.Lock()
	defer a.f.mu.Unlock()
	config := seal.ClientTLS(a.f.operator, a.f.root, a.f.cfg.Now, "h2", nil)
	return rpc.Dial(address, a.f.cfg.Network.Dialer("operator"), config,
		grpc.WithDefaultCallOptions(grpc.WaitForReady(wait)))
}

// Invoke performs a unary call. If a coordinator is unavailable, Invoke tries the next one, as the
// CLI does. A coordinator can be unavailable for many seconds after a restart, until the leader
// contacts it again.
func (a *failoverConn) Invoke(
	ctx context.Context, method string, args, reply any, opts ...grpc.CallOption,
) error {
	failed := errNoCoordinator
	for i, address := range a.addresses() {
		conn, err := a.connect(address, i == 0)
		if err != nil {
			return err
		}
		failed = conn.Invoke(ctx, method, args, reply, opts...)
		_ = conn.Close()
		if status.Code(failed) != codes.Unavailable {
			break
		}
	}
	return failed
}

// NewStream opens a stream on a new connection. The connection is closed when the stream finishes
// or ctx is done.
func (a *failoverConn) NewStream(
	ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	running := a.addresses()
	if len(running) == 0 {
		return nil, errNoCoordinator
	}
	conn, err := a.connect(running[0], true)
	if err != nil {
		return nil, err
	}
	opts = append(opts, grpc.OnFinish(func(error) { go conn.Close() }))
	s, err := conn.NewStream(ctx, desc, method, opts...)
	if err != nil {
		_ = conn.Close()
	}
	return s, err
}

// electionTimeout is the maximum time to wait for the coordinators to elect a leader.
const electionTimeout = 30 * time.Second

// Retry repeats a call while it fails with the gRPC code Unavailable, or with one of the additional
// codes given. It gives up after 30 seconds, or as soon as one of the federation's coordinators or
// nodes has failed.
func (f *Federation) Retry(
	ctx context.Context, call func(ctx context.Context) error, yet ...codes.Code,
) error {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	defer context.AfterFunc(f.healthy, cancel)()
	for {
		err := call(ctx)
		if failed := context.Cause(f.healthy); failed != nil {
			return failed
		}
		if err == nil || ctx.Err() != nil || status.Code(err) != codes.Unavailable &&
			!slices.Contains(yet, status.Code(err)) {
			return err
		}
		backOff(ctx)
	}
}

// backOff waits briefly before a retry, or until ctx is done.
func backOff(ctx context.Context) {
	timer := time.NewTimer(50 * time.Millisecond)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// WaitJob waits until a job ends, even across coordinator failures, and returns its final status.
// If the callback is not nil, it is called with every status that arrives.
func (f *Federation) WaitJob(
	ctx context.Context, name string, each func(*choirv1.JobStatus),
) (*choirv1.JobStatus, error) {
	var last *choirv1.JobStatus
	for {
		stream, err := jobwatch.Open(ctx, f.Operator(), name)
		for err == nil {
			var s *choirv1.JobStatus
			if s, err = stream.Recv(); err == nil {
				last = s
				if each != nil {
					each(s)
				}
			}
		}
		switch {
		case errors.Is(err, io.EOF) && last != nil:
			return last, nil
		case ctx.Err() != nil:
			return last, fmt.Errorf("wait for job %s: %w", name, ctx.Err())
		case status.Code(err) != codes.Unavailable && status.Code(err) != codes.NotFound:
			return last, fmt.Errorf("wait for job %s: %w", name, err)
		}
		backOff(ctx)
	}
}

// WatchJob returns a function that blocks until the job's next status arrives or ctx is done. Each
// status contains only the round attempts that have changed. After a leader failure, the next
// status also lists earlier attempts again.
func (f *Federation) WatchJob(ctx context.Context, name string) func() (*choirv1.JobStatus, error) {
	var stream choirv1.Operators_WatchJobClient
	return func() (s *choirv1.JobStatus, err error) {
		if stream != nil {
			s, err = stream.Recv()
			if status.Code(err) != codes.Unavailable {
				return s, err
			}
		}
		// Open the stream with ctx, and not with the context that Retry passes to the callback.
		// That context is cancelled when Retry returns, but the stream must stay open for later
		// statuses.
		err = f.Retry(ctx, func(context.Context) error {
			// Disable WaitForReady: it would block forever if the chosen coordinator has just been
			// killed.
			stream, err = f.Operator().WatchJob(ctx, &choirv1.GetJobRequest{Name: name, Changes: true},
				grpc.WaitForReady(false))
			if err == nil {
				s, err = stream.Recv()
			}
			return err
			// Also retry on NotFound, because the job may not have been replicated to this coordinator
			// yet.
		}, codes.NotFound)
		return s, err
	}
}

// Blob downloads a model or variant.
func (f *Federation) Blob(ctx context.Context, id []byte) ([]byte, error) {
	return f.download(ctx, func() (chunkStream, error) {
		return f.Operator().GetBlob(ctx, &choirv1.BlobRequest{Id: id})
	})
}

// Bundle exports the audit log.
func (f *Federation) Bundle(ctx context.Context) ([]byte, error) {
	return f.download(ctx, func() (chunkStream, error) {
		return f.Operator().GetBundle(ctx, &choirv1.BundleRequest{})
	})
}

type chunkStream = grpc.ServerStreamingClient[choirv1.BlobChunk]

// download reads a whole stream, waiting for a leader if necessary. It returns the result of the
// download even if one of the federation's coordinators or nodes has failed.
func (f *Federation) download(
	ctx context.Context, open func() (chunkStream, error),
) (body []byte, err error) {
	// The callback ignores Retry's context, so that Retry's timeout does not interrupt a long
	// download.
	_ = f.Retry(ctx, func(context.Context) error {
		var stream chunkStream
		if stream, err = open(); err == nil {
			body, err = readStream(stream.Recv)
		}
		return err
	})
	return body, err
}

func readStream(recv func() (*choirv1.BlobChunk, error)) ([]byte, error) {
	var out []byte
	for {
		m, err := recv()
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read blob: %w", err)
		}
		out = append(out, m.Data...)
	}
}

// Verify checks an exported audit log, trusting only the root's fingerprint.
func (f *Federation) Verify(bundle []byte) audit.Report {
	return audit.Verify(bundle, f.Fingerprint(), f.cfg.Now())
}

// Leader returns the name of the leader, or "" if there is none.
func (f *Federation) Leader(ctx context.Context) string {
	reply, err := f.Operator().GetStatus(ctx, &choirv1.StatusRequest{})
	if err != nil {
		return ""
	}
	return reply.Leader
}
