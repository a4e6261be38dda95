package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"
)

// testFederation has the keys of a federation and an in-memory network for good and bad
// coordinators and one node.
type testFederation struct {
	t    testing.TB
	root *seal.Root
	past *seal.Lineage // that led to root; nil if it is the first
	wire map[string]*bufconn.Listener
	log  *logBuffer
}

// logBuffer records the log.
type logBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// count returns the number of lines with all of the texts.
func (l *logBuffer) count(texts ...string) (n int) {
	for line := range strings.Lines(l.String()) {
		all := true
		for _, text := range texts {
			all = all && strings.Contains(line, text)
		}
		if all {
			n++
		}
	}
	return n
}

func newTestFederation(t testing.TB, cluster string) *testFederation {
	t.Helper()
	root, err := seal.NewRoot(cluster, time.Now(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &testFederation{t: t, root: root, wire: map[string]*bufconn.Listener{}, log: &logBuffer{}}
}

func (p *testFederation) key() ed25519.PrivateKey {
	p.t.Helper()
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		p.t.Fatal(err)
	}
	return key
}

func public(key ed25519.PrivateKey) ed25519.PublicKey { return key.Public().(ed25519.PublicKey) }

// certify makes a credential for any role.
func (p *testFederation) certify(role seal.Role, name string) *seal.Credential {
	p.t.Helper()
	key := p.key()
	var chain [][]byte
	var err error
	if role == seal.RoleNode {
		chain, err = p.issuer("c1").CertifyNode(name, public(key), time.Now(), 30*24*time.Hour)
	} else {
		chain, err = p.root.Certify(role, name, public(key), time.Now(), 30*24*time.Hour)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return &seal.Credential{Chain: chain, Key: key}
}

func (p *testFederation) issuer(name string) *seal.Issuer {
	p.t.Helper()
	key := p.key()
	cert, err := p.root.CertifyIssuer(name, public(key), time.Now(), 30*24*time.Hour)
	if err != nil {
		p.t.Fatal(err)
	}
	return &seal.Issuer{Certificate: cert, Key: key}
}

// identity returns the identity of an enrolled node that knows these addresses.
func (p *testFederation) identity(name string, addresses ...string) *identity {
	cred := p.certify(seal.RoleNode, name)
	return &identity{name: name, key: cred.Key, chain: cred.Chain, root: p.root.Certificate(),
		addresses: addresses}
}

// service is a coordinator whose replies a test chooses. Calls without a function are
// unimplemented.
type service struct {
	choirv1.UnimplementedNodesServer
	choirv1.UnimplementedEnrolmentServer
	enrol   func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply, error)
	renew   func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error)
	ended   func(*choirv1.MembershipRequest) bool
	poll    func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error)
	upload  func(choirv1.Nodes_UploadServer) error
	outcome func(*choirv1.OutcomeRequest) (*choirv1.Outcome, error)
	blob    func(*choirv1.BlobRequest, choirv1.Nodes_GetBlobServer) error
	release func(*choirv1.ReleaseRequest) (*choirv1.Release, error)
	masking choirv1.MaskingServer
	more    func(*grpc.Server) // registers further services
	orders  choirv1.OrdersServer
}

func (s *service) Enrol(ctx context.Context, r *choirv1.EnrolRequest) (*choirv1.EnrolReply, error) {
	if s.enrol == nil {
		return s.UnimplementedEnrolmentServer.Enrol(ctx, r)
	}
	return s.enrol(ctx, r)
}

func (s *service) Renew(ctx context.Context, r *choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
	if s.renew == nil {
		return s.UnimplementedEnrolmentServer.Renew(ctx, r)
	}
	return s.renew(r)
}

func (s *service) Membership(
	ctx context.Context, r *choirv1.MembershipRequest,
) (*choirv1.MembershipReply, error) {
	if s.ended == nil {
		return s.UnimplementedEnrolmentServer.Membership(ctx, r)
	}
	return &choirv1.MembershipReply{Ended: s.ended(r)}, nil
}

func (s *service) Poll(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
	if s.poll == nil {
		return s.UnimplementedNodesServer.Poll(ctx, r)
	}
	return s.poll(ctx, r)
}

func (s *service) Upload(stream choirv1.Nodes_UploadServer) error {
	if s.upload == nil {
		return s.UnimplementedNodesServer.Upload(stream)
	}
	return s.upload(stream)
}

func (s *service) GetOutcome(
	ctx context.Context, r *choirv1.OutcomeRequest,
) (*choirv1.Outcome, error) {
	if s.outcome == nil {
		return s.UnimplementedNodesServer.GetOutcome(ctx, r)
	}
	return s.outcome(r)
}

func (s *service) GetBlob(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
	if s.blob == nil {
		return s.UnimplementedNodesServer.GetBlob(r, stream)
	}
	return s.blob(r, stream)
}

func (s *service) GetRelease(
	ctx context.Context, r *choirv1.ReleaseRequest,
) (*choirv1.Release, error) {
	if s.release == nil {
		return s.UnimplementedNodesServer.GetRelease(ctx, r)
	}
	return s.release(r)
}

// serve makes a service available at an address with a credential, which may be foreign or not a
// coordinator's.
func (p *testFederation) serve(address string, cred *seal.Credential, root *seal.Root, s *service) {
	l := bufconn.Listen(1 << 20)
	p.wire[address] = l
	roots := seal.LineageFrom(root.Certificate())
	if p.past != nil && root == p.root {
		roots = *p.past
	}
	config := seal.ServerTLS(cred, roots, time.Now, []string{"h2"},
		func(seal.Identity) error { return nil })
	server := grpc.NewServer(append(rpc.Server(), grpc.Creds(credentials.NewTLS(config)))...)
	choirv1.RegisterNodesServer(server, s)
	choirv1.RegisterEnrolmentServer(server, s)
	if s.more != nil {
		s.more(server)
	}
	if s.orders != nil {
		choirv1.RegisterOrdersServer(server, s.orders)
	}
	if s.masking != nil {
		choirv1.RegisterMaskingServer(server, s.masking)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l)
	}()
	p.t.Cleanup(func() {
		server.Stop()
		<-done
	})
}

// coordinator makes a service available as a coordinator of this federation, and returns its
// credential.
func (p *testFederation) coordinator(name string, s *service) *seal.Credential {
	cred := p.certify(seal.RoleCoordinator, name)
	p.serve(name, cred, p.root, s)
	return cred
}

// deps returns dependencies that dial only the in-memory network.
func (p *testFederation) deps() Deps {
	return Deps{
		Log: slog.New(slog.NewTextHandler(p.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			l, ok := p.wire[address]
			if !ok {
				return nil, fmt.Errorf("dial %s: nobody listens", address)
			}
			return l.DialContext(ctx)
		},
		Now: time.Now, Rand: rand.Reader,
	}
}

// client returns a client of an enrolled node, which tries the addresses in this order.
func (p *testFederation) client(addresses ...string) *client {
	c := newClient(p.identity("node-01", addresses...), p.deps())
	c.addresses = slices.Clone(addresses)
	p.t.Cleanup(c.close)
	return c
}

// node returns an enrolled node that does not run. It tries the addresses in this order.
func (p *testFederation) node(dir string, tune func(*Config, *Deps), addresses ...string) *Node {
	p.t.Helper()
	box, err := seal.OpenKeys(dir+"/keys", rand.Reader)
	if err != nil {
		p.t.Fatal(err)
	}
	id, err := loadIdentity(dir, box.Sub("identity"))
	if id == nil && err == nil {
		err = p.identity("node-01", addresses...).save(dir, box.Sub("identity"))
	}
	if err != nil {
		p.t.Fatal(err)
	}
	cfg, deps := DefaultConfig(), p.deps()
	cfg.Name, cfg.Dir, cfg.Control = "node-01", dir, false // a real socket holds up time in a bubble
	if tune != nil {
		tune(&cfg, &deps)
	}
	n, err := New(cfg, deps)
	if err != nil {
		p.t.Fatal(err)
	}
	n.client.addresses = slices.Clone(addresses)
	p.t.Cleanup(func() { _ = n.Close() })
	return n
}

// drain receives and acknowledges an upload, and returns its header and envelope.
func drain(stream choirv1.Nodes_UploadServer) (*choirv1.UploadHeader, []byte, error) {
	first, err := stream.Recv()
	if err != nil {
		return nil, nil, err
	}
	h := first.GetHeader()
	var envelope []byte
	for uint64(len(envelope)) < h.GetSize() {
		m, err := stream.Recv()
		if err != nil {
			return h, envelope, err
		}
		envelope = append(envelope, m.GetChunk()...)
		if err := stream.Send(acknowledge(uint64(len(envelope)))); err != nil {
			return h, envelope, err
		}
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		return h, envelope, fmt.Errorf("more than was announced: %v", err)
	}
	return h, envelope, nil
}

func acknowledge(n uint64) *choirv1.UploadReply {
	return &choirv1.UploadReply{Body: &choirv1.UploadReply_Acknowledged{Acknowledged: n}}
}

func answerWith(out *choirv1.Outcome) *choirv1.UploadReply {
	return &choirv1.UploadReply{Body: &choirv1.UploadReply_Outcome{Outcome: out}}
}
