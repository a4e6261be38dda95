package coordinator

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/fixture"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/memdir"
	"choir.example/internal/testutil/testseed"
	"choir.example/model"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// testFederation consists of real coordinators, with TLS, Raft and data directories, and fake nodes
// that send whatever the test gives them, valid or not.
type testFederation struct {
	extraLife time.Duration // added to the lifetime of new certificates

	t        testing.TB
	place    place
	dir      string
	root     *seal.Root
	voters   []cluster.Voter
	operator *seal.Credential
	ahead    atomic.Int64 // nanoseconds by which the coordinators' clocks are ahead

	mu      sync.Mutex // guards the fields below
	running map[string]*testMember
}

// place provides the file system and the network for a federation's coordinators.
type place interface {
	NewDir() string
	NewAddress() string
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// virtual implements place for tests that run in virtual time.
type virtual struct {
	fixture.Network
	t testing.TB
}

// inMemory must be called inside synctest.Test. Outside, it panics.
func inMemory(t testing.TB) *virtual {
	synctest.Wait()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // let the Raft and gossip timers expire
	return &virtual{t: t}
}

func (v *virtual) NewDir() string { return memdir.New(v.t) }

// loopback implements place for the few tests that need real sockets, a real disk or real time.
// Each such test explains why.
type loopback struct{ t testing.TB }

func (l loopback) NewDir() string { return l.t.TempDir() }

// NewAddress avoids ephemeral ports, which the kernel could reassign while a coordinator restarts.
func (l loopback) NewAddress() string { return freeport.Address(l.t) }

func (loopback) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (loopback) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

type testMember struct {
	*Coordinator
	cancel context.CancelFunc
	done   chan error
	deps   Deps
	cfg    Config
}

// testSchema returns a schema with one feature, so the hidden layers alone determine a model's
// size.
func testSchema(t testing.TB) *schemas.Schema {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(`{"name":"toy","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean","required":true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// testJob returns a job for the toy schema. Its rounds may last a minute, which is long enough
// not to time out in most tests.
func testJob(t testing.TB, rounds uint64, hidden ...int) *choirv1.JobSpec {
	t.Helper()
	if len(hidden) == 0 {
		hidden = []int{2}
	}
	return algorithmJob(t, rounds, fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: hidden},
		Local:        fedavg.LocalSettings{Epochs: 1, Batch: 1, LearningRate: .1},
	})
}

// algorithmJob is like testJob but with custom algorithm settings. Omitted settings get small
// values.
func algorithmJob(t testing.TB, rounds uint64, s fedavg.Settings) *choirv1.JobSpec {
	t.Helper()
	if s.Architecture.Name == "" {
		s.Architecture = model.Architecture{Name: "mlp", Hidden: []int{2}}
	}
	s.Compression.Range = 8
	algorithm, err := jobspec.Encode(&s)
	if err != nil {
		t.Fatal(err)
	}
	return &choirv1.JobSpec{
		Name: "job", Model: "toy", Schema: testSchema(t).Encode(), Algorithm: algorithm, Rounds: rounds,
		WeightCap: 1000, MinimumCohort: 1, DurationMs: 60_000, MaxAttempts: 3, WaitMs: 20_000,
		StudentRows: 16, StudentEpochs: 1, StudentTemperature: 1, GateInt8Ppm: 1e6, GateStudentPpm: 1e6,
	}
}

// startFederation starts n coordinators in virtual time and waits until they have bootstrapped the
// federation. Call it inside synctest.Test. Each tune function may modify a coordinator's
// configuration before it starts.
func startFederation(t testing.TB, n int, tune ...func(*Config, *Deps)) *testFederation {
	t.Helper()
	return newFederation(t, inMemory(t)).found(n, tune...)
}

// observed returns an option that makes the coordinators report to an observer.
func observed(o Observer) func(*Config, *Deps) {
	return func(_ *Config, deps *Deps) { deps.Observe = o }
}

// newFederation creates a root key and an operator. Coordinators that are started later stop when
// the test ends.
func newFederation(t testing.TB, on place) *testFederation {
	t.Helper()
	root, err := seal.NewRoot("test", time.Now(), testseed.Reader(t, "root"))
	if err != nil {
		t.Fatal(err)
	}
	f := &testFederation{t: t, place: on, dir: on.NewDir(), root: root,
		running: map[string]*testMember{}}
	f.operator = f.certify(seal.RoleOperator, "operator")
	t.Cleanup(f.stop)
	return f
}

// found starts n initial voters and waits until each has the epoch keys of all.
func (f *testFederation) found(n int, tune ...func(*Config, *Deps)) *testFederation {
	f.t.Helper()
	for _, m := range f.founders(n) {
		for _, change := range tune {
			change(&m.cfg, &m.deps)
		}
		f.run(m)
	}
	for _, v := range f.voters {
		f.wait(v.Name, "founded, with all epoch keys", func(s *state.State) bool {
			return s.Cluster != "" && !slices.ContainsFunc(s.Coordinators,
				func(c state.Coordinator) bool { return c.Epoch.Recipient == "" })
		})
	}
	return f
}

// founders prepares the initial voters c1, c2, …, which have listeners but are not running yet.
func (f *testFederation) founders(n int) []*testMember {
	f.t.Helper()
	var members []*testMember
	for i := range n {
		m := f.prepare(fmt.Sprintf("c%d", i+1))
		f.voters = append(f.voters,
			cluster.Voter{Name: m.cfg.Name, Address: m.cfg.Address, Chain: m.deps.Credential.Chain})
		members = append(members, m)
	}
	for _, m := range members {
		m.cfg.Voters = f.voters
	}
	return members
}

func (f *testFederation) certify(role seal.Role, name string) *seal.Credential {
	f.t.Helper()
	key, err := seal.NewKey(testseed.Reader(f.t, name))
	if err != nil {
		f.t.Fatal(err)
	}
	chain, err := f.root.Certify(role, name, key.Public().(ed25519.PublicKey), time.Now(),
		time.Hour+f.extraLife)
	if err != nil {
		f.t.Fatal(err)
	}
	if role == seal.RoleOfficer {
		f.admit(name, key.Public().(ed25519.PublicKey), [32]byte{})
	}
	return &seal.Credential{Chain: chain, Key: key}
}

// admit signs the admission of an officer's key with the root key, and waits until every
// coordinator has applied it.
func (f *testFederation) admit(name string, key ed25519.PublicKey, replaces [32]byte) {
	f.t.Helper()
	if err := f.admission(name, key, replaces); err != nil {
		f.t.Fatal(err)
	}
	print := seal.KeyFingerprint(key)
	for _, v := range f.voters {
		if f.member(v.Name) != nil {
			f.wait(v.Name, "officer admitted",
				func(s *state.State) bool { return s.CountsOfficer(print[:]) })
		}
	}
}

func (f *testFederation) admission(name string, key ed25519.PublicKey, replaces [32]byte) error {
	f.t.Helper()
	print := seal.KeyFingerprint(key)
	req := &choirv1.AdmitOfficerRequest{Key: print[:], Name: name,
		Signature: f.root.AdmitOfficer(print, replaces, name)}
	if replaces != [32]byte{} {
		req.Replaces = replaces[:]
	}
	_, err := f.operators().AdmitOfficer(f.ctx(), req)
	return err
}

func (f *testFederation) prepare(name string) *testMember {
	f.t.Helper()
	key, err := seal.NewKey(testseed.Reader(f.t, name))
	if err != nil {
		f.t.Fatal(err)
	}
	issuer, err := f.root.CertifyIssuer(name, key.Public().(ed25519.PublicKey), time.Now(),
		time.Hour+f.extraLife)
	if err != nil {
		f.t.Fatal(err)
	}
	cfg, deps := f.configure(name)
	cfg.Cluster = "test"
	deps.Listener = f.open(cfg.Address)
	deps.Root, deps.Credential = f.root.Certificate(), f.certify(seal.RoleCoordinator, name)
	deps.Issuer = &seal.Issuer{Certificate: issuer, Key: key}
	return &testMember{cfg: cfg, deps: deps}
}

// configure gives a coordinator a directory and an address, but no identity yet.
func (f *testFederation) configure(name string) (Config, Deps) {
	cfg := DefaultConfig()
	cfg.Name, cfg.Dir, cfg.Address = name, filepath.Join(f.dir, name), f.place.NewAddress()
	cfg.Heartbeat = fixture.SteadyHeartbeat
	return cfg, Deps{Log: fixture.DiscardLogger(), Dial: f.place.Dial,
		Rand: testseed.Reader(f.t, name),
		Now:  func() time.Time { return time.Now().Add(time.Duration(f.ahead.Load())) }}
}

func (f *testFederation) open(address string) net.Listener {
	f.t.Helper()
	l, err := f.place.Listen(address)
	if err != nil {
		f.t.Fatal(err)
	}
	return l
}

func (f *testFederation) run(m *testMember) {
	f.t.Helper()
	c, err := New(m.cfg, m.deps)
	if err != nil {
		f.t.Fatal(err)
	}
	m.Coordinator = c
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.done = cancel, make(chan error, 1)
	f.mu.Lock()
	f.running[m.cfg.Name] = m
	f.mu.Unlock()
	go func() { m.done <- c.Run(ctx) }()
	if _, ok := f.place.(*virtual); ok {
		synctest.Wait() // wait until the replica is open before the test reads it
	}
}

// kill stops a coordinator abruptly. The returned member can be restarted.
func (f *testFederation) kill(name string) *testMember {
	f.mu.Lock()
	m := f.running[name]
	delete(f.running, name)
	f.mu.Unlock()
	m.Kill()
	m.cancel()
	return m
}

// restart runs a killed member again on its directory and address.
func (f *testFederation) restart(m *testMember) {
	f.t.Helper()
	<-m.done
	m.deps.Listener = f.open(m.cfg.Address)
	f.run(&testMember{cfg: m.cfg, deps: m.deps})
}

func (f *testFederation) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.running {
		m.cancel()
	}
	for name, m := range f.running {
		if err := <-m.done; err != nil && !errors.Is(err, net.ErrClosed) {
			f.t.Errorf("%s: %v", name, err)
		}
	}
	clear(f.running)
}

func (f *testFederation) member(name string) *testMember {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.running[name]
}

// leader returns the name of the running member that is the leader.
func (f *testFederation) leader() string {
	f.t.Helper()
	var name string
	f.eventually("a leader", func() bool {
		for _, v := range f.voters {
			if m := f.member(v.Name); m != nil {
				if l, _ := m.replica.Leader(); l != "" && f.member(l) != nil {
					// The leader rejects calls until it has seen the election finish.
					_, staleErr := f.member(l).freshness.status()
					name = l
					return !errors.Is(staleErr, errNoLeader)
				}
			}
		}
		return false
	})
	return name
}

// eventually polls cond with backoff until it is true. Virtual time is free, but each check costs
// CPU time.
func (f *testFederation) eventually(what string, cond func() bool) {
	f.t.Helper()
	end := time.Now().Add(30 * time.Second)
	for gap := time.Millisecond; !cond(); gap = min(2*gap, 32*time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatalf("not within 30 s: %s", what)
		}
		time.Sleep(gap)
	}
}

// wait waits until a member's state satisfies cond.
func (f *testFederation) wait(name, what string, cond func(*state.State) bool) *state.State {
	f.t.Helper()
	var s *state.State
	f.eventually(what, func() bool {
		m := f.member(name)
		if m == nil || m.replica == nil {
			return false
		}
		s = m.replica.State()
		return cond(s)
	})
	return s
}

// round waits until a coordinator sees the given round in the given phase.
func (f *testFederation) round(name string, number uint64, phase string) *state.Round {
	f.t.Helper()
	var r *state.Round
	f.wait(name, fmt.Sprintf("round %d %s", number, phase), func(s *state.State) bool {
		j := s.Jobs["job"]
		if j == nil {
			return false
		}
		for _, x := range j.Rounds {
			if x.Number == number && x.Phase == phase {
				r = x
				return true
			}
		}
		return false
	})
	return r
}

// connect opens a gRPC connection to a coordinator. The credential may be nil.
func (f *testFederation) connect(name string, cred *seal.Credential) *grpc.ClientConn {
	f.t.Helper()
	address := ""
	for _, v := range f.voters {
		if v.Name == name {
			address = v.Address
		}
	}
	conn, err := grpc.NewClient("passthrough:///"+address, append(rpc.ClientOptions(),
		grpc.WithContextDialer(f.place.Dial), grpc.WithChainUnaryInterceptor(pollAsCurrent),
		grpc.WithTransportCredentials(credentials.NewTLS(seal.ClientTLS(cred, f.root.Certificate(),
			time.Now, cluster.ProtoGRPC, nil))))...)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// pollAsCurrent gives the current protocol version to each poll that states none.
func pollAsCurrent(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if poll, ok := req.(*choirv1.PollRequest); ok && poll.Protocol == 0 {
		poll.Protocol = protocol.Current
	}
	return invoke(ctx, method, req, reply, conn, options...)
}

func (f *testFederation) operators() choirv1.OperatorsClient {
	return choirv1.NewOperatorsClient(f.connect(f.leader(), f.operator))
}

func (f *testFederation) submit(spec *choirv1.JobSpec) {
	f.t.Helper()
	if _, err := f.operators().SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: spec}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *testFederation) jobStatus(name string) *choirv1.JobStatus {
	f.t.Helper()
	j, err := f.operators().GetJob(f.ctx(), &choirv1.GetJobRequest{Name: name})
	if err != nil {
		f.t.Fatal(err)
	}
	return j
}

func (f *testFederation) ctx() context.Context {
	ctx, cancel := context.WithTimeout(f.t.Context(), 30*time.Second)
	f.t.Cleanup(cancel)
	return ctx
}

// token creates a token as the operator.
func (f *testFederation) token(life time.Duration) *seal.Token {
	f.t.Helper()
	reply, err := f.operators().CreateToken(f.ctx(),
		&choirv1.CreateTokenRequest{LifetimeMs: uint64(life / time.Millisecond)})
	if err != nil {
		f.t.Fatal(err)
	}
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		f.t.Fatal(err)
	}
	return token
}
