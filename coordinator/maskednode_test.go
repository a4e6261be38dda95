package coordinator

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/rounds"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

const (
	keysStep    = choirv1.Step_STEP_KEYS
	sharesStep  = choirv1.Step_STEP_SHARES
	inputStep   = choirv1.Step_STEP_INPUT
	confirmStep = choirv1.Step_STEP_CONFIRM
	unmaskStep  = choirv1.Step_STEP_UNMASK
	probeStep   = choirv1.Step_STEP_PROBE
)

// maskedFleet is a federation in virtual time, with nodes that run the secure aggregation protocol
// over its network. The nodes do not train and store no state, and a test may change any message
// that they send.
type maskedFleet struct {
	*testFederation
	nodes []*maskedNode
	end   context.Context // the nodes stop when this context is done
	all   sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	held  map[sentBy]*updatecodec.PendingUpdate
	plans map[uint64]*tiles.Plan // by round
	ended map[sentBy]string      // the reason why each session ended
}

type sentBy struct {
	node  string
	round uint64
}

type maskedNode struct {
	*testNode
	fleet  *maskedFleet
	demand secagg.Demand
	line   slowline.Link
	// validates makes the node claim to have validation rows.
	validates bool
	// withholds makes the node announce an evaluation for its set but not send one.
	withholds bool
	// miscomputes makes the node send wrong probes.
	miscomputes bool
	// before is called with each message and may change it. If it returns an error, the node
	// abandons the attempt. The node then declines the task, unless the error is errSilent or
	// errVanish.
	before func(s *maskedSession, step choirv1.Step, msg []byte) error
	conns  []*grpc.ClientConn
	at     int // index of the coordinator that the node calls
}

var (
	errSilent = errors.New("the node sends nothing more for the attempt")
	errVanish = errors.New("the node is switched off until the attempt is over")
	errUsed   = errors.New("the node has unmasked the round before")
	errOver   = errors.New("the attempt is over")
)

// withMaskedFleet runs a test in a synctest bubble, with nodes n00, n01, … that have not been
// started yet.
func withMaskedFleet(t *testing.T, coordinators, nodes int, test func(*testing.T, *maskedFleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &maskedFleet{testFederation: startFederation(t, coordinators),
			held: map[sentBy]*updatecodec.PendingUpdate{}, ended: map[sentBy]string{},
			plans: map[uint64]*tiles.Plan{}}
		var names []string
		for i := range nodes {
			names = append(names, fmt.Sprintf("n%02d", i))
		}
		for i, n := range f.enrol(names...) {
			n.speaks = protocol.Current
			f.nodes = append(f.nodes, &maskedNode{testNode: n, fleet: f, at: i})
		}
		var cancel func()
		f.end, cancel = context.WithCancel(t.Context())
		defer f.all.Wait()
		defer cancel()
		test(t, f)
	})
}

// maskedJob returns a masked job for the toy schema that publishes nothing.
func maskedJob(t testing.TB, rounds uint64, a model.Architecture) *choirv1.JobSpec {
	spec := testJob(t, rounds)
	var err error
	if spec.Algorithm, err = jobspec.Encode(&fedavg.Settings{Architecture: a,
		Privacy: fedavg.Privacy{Updates: mechanism.Masked}}); err != nil {
		t.Fatal(err)
	}
	spec.Protocol, spec.MinimumCohort, spec.Publish = protocol.V3, 3, jobspec.PublishNone
	return spec
}

var logistic = model.Architecture{Name: "logistic"}

// pin makes some nodes pin each other, so that they form a group of their own.
func pin(nodes ...*maskedNode) {
	var peers [][32]byte
	for _, n := range nodes {
		peers = append(peers, seal.KeyFingerprint(publicKeyOf(n.cred)))
	}
	for _, n := range nodes {
		n.demand = secagg.Demand{Terms: secagg.Terms{HideAmong: 2, Colluders: 1}, Peers: peers}
	}
}

// fails makes the given nodes abandon a round at the given step.
func fails(round uint64, at choirv1.Step, how error, nodes ...*maskedNode) {
	for _, n := range nodes {
		n.before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if s.task.Key.Round == round && step == at {
				return how
			}
			return nil
		}
	}
}

// begin starts the nodes and submits a job.
func (f *maskedFleet) begin(spec *choirv1.JobSpec) {
	for _, n := range f.nodes {
		f.all.Go(func() { n.live(f.end) })
	}
	time.Sleep(5 * time.Second)
	f.submit(spec)
}

// until waits until the job satisfies a condition.
func (f *maskedFleet) until(what string, holds func(*state.Job) bool) *state.Job {
	f.t.Helper()
	for end := time.Now().Add(20 * time.Minute); time.Now().Before(end); {
		if j := f.member(f.leader()).replica.State().Jobs["job"]; j != nil && holds(j) {
			return j
		}
		time.Sleep(50 * time.Millisecond)
	}
	f.t.Fatalf("not reached: %s\n%v", what, f.jobStatus("job"))
	return nil
}

// finished waits until the job has finished and the nodes have received the outcome of its last
// round.
func (f *maskedFleet) finished() *state.Job {
	f.t.Helper()
	j := f.until("the job's end", (*state.Job).Ended)
	if j.State != state.JobFinished {
		f.t.Fatalf("the job is %s: %s", j.State, j.Reason)
	}
	time.Sleep(time.Second)
	return j
}

// sums checks that a round closed at its first attempt, and that its sum equals the sum of the
// given groups' unmasked updates.
func (f *maskedFleet) sums(j *state.Job, number uint64, groups ...[]*maskedNode) {
	f.t.Helper()
	r := j.Closed(number)
	if r == nil || r.Attempt != 1 {
		f.t.Fatalf("round %d did not close at once: %v", number, f.jobStatus("job"))
	}
	p, err := rounds.ParseJob(j.MustSpec(), &rounds.Config{})
	if err != nil {
		f.t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	e := p.InTiles(f.plans[number]).Round(r.Kind, number, 0)
	want := fedavg.NewSum(e.Shape)
	for _, group := range groups {
		var held []*updatecodec.PendingUpdate
		for _, n := range group {
			held = append(held, f.held[sentBy{n.name, number}])
		}
		sum, err := e.Unmasked(uint64(r.Masks.Unit), false, held...)
		if err = errors.Join(err, want.Merge(sum)); err != nil {
			f.t.Fatal(err)
		}
	}
	if r.Sum != want.Digest() {
		f.t.Errorf("round %d has another sum, of %d updates; want that of %d", number, r.Count,
			want.Count)
	}
}

// reason returns the reason why a node's session in a round ended.
func (f *maskedFleet) reason(n *maskedNode, round uint64) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended[sentBy{n.name, round}]
}

func (n *maskedNode) hangUp() {
	for _, conn := range n.conns {
		_ = conn.Close()
	}
	n.conns = nil
}

// call tries the coordinators in turn until one responds.
func (n *maskedNode) call(ctx context.Context, do func(*grpc.ClientConn) error) error {
	for _, v := range n.f.voters[len(n.conns):] {
		conn, err := grpc.NewClient("passthrough:///"+v.Address, append(rpc.ClientOptions(),
			grpc.WithContextDialer(n.line.WrapDialer(n.f.place.Dial)),
			grpc.WithTransportCredentials(credentials.NewTLS(seal.ClientTLS(n.cred,
				n.f.root.Certificate(), time.Now, cluster.ProtoGRPC, nil))))...)
		if err != nil {
			return err
		}
		n.conns = append(n.conns, conn)
	}
	for ; ; n.at++ {
		if err := do(n.conns[n.at%len(n.conns)]); status.Code(err) != codes.Unavailable {
			return err
		}
		if err := pause.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func (n *maskedNode) live(ctx context.Context) {
	defer n.hangUp()
	req := &choirv1.PollRequest{Roster: 1, WaitMs: 20_000}
	for ctx.Err() == nil {
		req.Protocol = n.speaks
		var reply *choirv1.PollReply
		err := n.call(ctx, func(c *grpc.ClientConn) (err error) {
			reply, err = choirv1.NewNodesClient(c).Poll(ctx, req)
			return err
		})
		req.Declined = nil
		if err != nil || reply.Task == nil {
			pause.For(ctx, 100*time.Millisecond)
			continue
		}
		s := &maskedSession{maskedNode: n, task: reply.Task}
		req.Done = s.task.Key
		switch err := s.run(ctx); err {
		case errOver, errSilent:
		case errVanish:
			n.hangUp()
			_, _ = n.f.member(n.f.leader()).replica.Wait(ctx, func(now *state.State) bool {
				return now.Jobs["job"].Find(req.Done.Round, req.Done.Attempt).Over()
			})
		default:
			req.Declined = []*choirv1.Decline{{Key: req.Done, Reason: err.Error(), Used: err == errUsed}}
			if fault := (*secagg.Fault)(nil); errors.As(err, &fault) {
				req.Declined[0].BadBox = uint32(fault.Member + 1)
			}
		}
	}
}

// maskedSession holds a node's state in one attempt.
type maskedSession struct {
	*maskedNode
	task     *choirv1.Task
	prepared *secagg.Prepared
	outcome  *choirv1.Outcome // outcome of the node's upload
}

func (s *maskedSession) run(ctx context.Context) error {
	held, job, err := s.work()
	if err != nil {
		return err
	}
	node, err := secagg.NewNode(secagg.Config{Key: s.cred.Key, Work: jobspec.WorkDigest(s.task),
		Weight: held.Weight(), Evaluated: s.validates, Job: updatecodec.Terms(job.Masks()),
		Owner: s.demand}, testseed.Reader(s.f.t, s.name))
	if err != nil {
		return err
	}
	msg := node.Keys()
	for step := keysStep; err == nil; step++ {
		var question []byte
		if question, err = s.send(ctx, step, msg); err != nil {
			break
		}
		switch step + 1 {
		case sharesStep:
			msg, err = node.Share(question)
		case inputStep:
			var sharers secagg.Set
			if sharers, err = node.Open(question); err == nil {
				msg, err = held.Encode(s.header(), node, sharers)
			}
		case confirmStep:
			if s.prepared, err = node.Confirm(secagg.Set(binary.BigEndian.Uint64(question))); err == nil {
				msg = s.prepared.Confirmation()
			}
		case unmaskStep:
			msg, err = s.prepared.Unmask(question)
		case probeStep:
			msg, _ = node.MaskZeros()
			if s.miscomputes {
				msg[len(msg)-8] ^= 1
			}
			msg, err = node.SignProbe(msg)
		}
	}
	return err
}

func (s *maskedSession) header() fedavg.Header {
	t := s.task
	h := fedavg.Header{Cluster: t.Cluster, Job: t.Key.Job, Round: t.Key.Round, Attempt: t.Key.Attempt,
		Node: s.name}
	copy(h.Plan[:], t.Plan)
	copy(h.Model[:], t.Model)
	return h
}

// work creates an update whose deltas differ from node to node.
func (s *maskedSession) work() (*updatecodec.PendingUpdate, jobspec.Job, error) {
	job, err := jobspec.Parse(s.task.Job, nil)
	if err != nil {
		return nil, job, err
	}
	e := job.ForTask(s.task).Round(s.task.Kind, s.task.Key.Round, len(s.task.Candidates))
	u := &fedavg.Update{Weight: min(2, e.Shape.WeightCap), Scalars: make([]int64, e.Shape.Scalars),
		Evaluations: make([]model.Evaluation, e.Shape.Evaluations)}
	for _, length := range e.Shape.Vectors {
		u.Vectors = append(u.Vectors, make([]int32, length))
		u.Vectors[len(u.Vectors)-1][0] = int32(s.name[len(s.name)-1]) * 100
	}
	if plan := e.Shape.Tiles; plan != nil {
		delta := make([]float32, plan.Len())
		delta[0] = float32(s.name[len(s.name)-1]) / 1000
		if u.Tiles, err = plan.Hold([]tiles.Vector{{Values: delta}}, 1); err != nil {
			return nil, job, err
		}
	}
	if s.task.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		u.Scalars = schemas.Collect(job.Schema, s.rows)
	}
	held, err := e.NewPending(u, 1)
	s.fleet.mu.Lock()
	defer s.fleet.mu.Unlock()
	s.fleet.plans[s.task.Key.Round] = e.Shape.Tiles
	s.fleet.held[sentBy{s.name, s.task.Key.Round}] = held
	return held, job, err
}

// send sends the message of a step and returns the leader's request for the next step.
func (s *maskedSession) send(
	ctx context.Context, step choirv1.Step, msg []byte,
) (_ []byte, err error) {
	if s.before != nil {
		if err := s.before(s, step, msg); err != nil {
			return nil, err
		}
	}
	var to []string
	for _, k := range s.task.Keys {
		to = append(to, k.Recipient)
	}
	req := &choirv1.ExchangeRequest{Validates: s.validates || s.withholds,
		Key: s.task.Key, Step: step, Message: msg, WaitMs: 20_000}
	switch step {
	case inputStep:
		req.Message, err = nil, s.upload(ctx, msg, to)
	case unmaskStep:
		req.Message, err = seal.SealTo(msg, to)
	}
	for reply := (*choirv1.ExchangeReply)(nil); err == nil; {
		err = s.call(ctx, func(c *grpc.ClientConn) (err error) {
			reply, err = choirv1.NewMaskingClient(c).Exchange(ctx, req)
			return err
		})
		if reply.GetOver() {
			s.fleet.mu.Lock()
			defer s.fleet.mu.Unlock()
			s.fleet.ended[sentBy{s.name, s.task.Key.Round}] = reply.Reason
			return nil, errOver
		}
		if reply.GetStep() > step {
			return reply.Question, nil
		}
	}
	return nil, err
}

func (s *maskedSession) upload(ctx context.Context, payload []byte, to []string) error {
	envelope, digest, err := seal.SealUpdate(payload, s.cred.Key, to)
	if err != nil {
		return err
	}
	h := &choirv1.UploadHeader{Key: s.task.Key, Update: digest[:], Size: uint64(len(envelope))}
	return s.call(ctx, func(c *grpc.ClientConn) (err error) {
		s.outcome, err = uploadTo(ctx, choirv1.NewNodesClient(c), h, envelope)
		return err
	})
}

func publicKeyOf(c *seal.Credential) ed25519.PublicKey { return c.Key.Public().(ed25519.PublicKey) }
