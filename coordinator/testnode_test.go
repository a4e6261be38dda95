package coordinator

import (
	"context"
	"crypto/ed25519"
	"sync"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/coordinator/internal/rounds"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/state"
	"choir.example/internal/testutil/testseed"
	"choir.example/model"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// testNode is an enrolled node that only does what the test tells it to.
type testNode struct {
	f    *testFederation
	name string
	cred *seal.Credential
	rows []schemas.Row
	done *choirv1.RoundKey

	blind  bool   // the node has no validation examples
	speaks uint32 // protocol version; 0 means protocol.Current
}

func enrolment(token *seal.Token, name string, key ed25519.PrivateKey) *choirv1.EnrolRequest {
	return &choirv1.EnrolRequest{
		TokenId: token.ID, TokenSecret: token.Secret, Name: name,
		PublicKey: key.Public().(ed25519.PublicKey),
		Proof:     seal.ProveEnrolment(key, token.ID, name),
	}
}

// enrol enrols nodes with two rows each.
func (f *testFederation) enrol(names ...string) []*testNode {
	f.t.Helper()
	var out []*testNode
	for i, name := range names {
		key, err := seal.NewKey(testseed.Reader(f.t, "keys"))
		if err != nil {
			f.t.Fatal(err)
		}
		reply, err := choirv1.NewEnrolmentClient(f.connect(f.leader(), nil)).Enrol(f.ctx(),
			enrolment(f.token(time.Hour), name, key))
		if err != nil {
			f.t.Fatal(err)
		}
		out = append(out, &testNode{f: f, name: name,
			cred: &seal.Credential{Chain: reply.Chain, Key: key},
			rows: []schemas.Row{{0.25, 0}, {0.5 + float64(i%4)/10, 1}}, done: &choirv1.RoundKey{}})
	}
	for _, v := range f.voters {
		if f.member(v.Name) != nil {
			f.wait(v.Name, "nodes enrolled", func(s *state.State) bool { return len(s.Nodes) >= len(out) })
		}
	}
	return out
}

// enrolWith enrols one node with the given token.
func (f *testFederation) enrolWith(text, name string) *testNode {
	f.t.Helper()
	token, err := seal.ParseToken(text)
	if err != nil {
		f.t.Fatal(err)
	}
	key, err := seal.NewKey(testseed.Reader(f.t, name))
	if err != nil {
		f.t.Fatal(err)
	}
	reply, err := choirv1.NewEnrolmentClient(f.connect(f.leader(), nil)).Enrol(f.ctx(),
		enrolment(token, name, key))
	if err != nil {
		f.t.Fatal(err)
	}
	return &testNode{f: f, name: name, cred: &seal.Credential{Chain: reply.Chain, Key: key},
		rows: []schemas.Row{{0.25, 0}, {0.5, 1}}, done: &choirv1.RoundKey{}}
}

func (n *testNode) at(coordinator string) choirv1.NodesClient {
	return choirv1.NewNodesClient(n.f.connect(coordinator, n.cred))
}

// pollPause is the pause after a poll without a task. It is needed because a coordinator responds
// immediately while the node lacks a release, and virtual time does not advance while any goroutine
// is busy.
const pollPause = 50 * time.Millisecond

// poll waits for the node's next task.
func (n *testNode) poll(coordinator string) *choirv1.Task {
	n.f.t.Helper()
	patience := time.Now().Add(30 * time.Second)
	for client := n.at(coordinator); ; time.Sleep(pollPause) {
		reply, err := client.Poll(n.f.ctx(),
			&choirv1.PollRequest{Roster: 1, Done: n.done, WaitMs: 20_000, Protocol: n.speaks})
		if status.Code(err) == codes.Unavailable && time.Now().Before(patience) {
			client = n.at(coordinator) // an election or a restart is in progress
			continue
		}
		if err != nil {
			n.f.t.Fatalf("%s polls: %v", n.name, err)
		}
		if reply.Task != nil {
			n.done = reply.Task.Key
			return reply.Task
		}
	}
}

// payload returns a valid update for a task, with a delta of q in every coordinate.
func (n *testNode) payload(t *choirv1.Task, q int32) *fedavg.Payload {
	n.f.t.Helper()
	p := &fedavg.Payload{Header: fedavg.Header{Cluster: t.Cluster, Job: t.Key.Job, Round: t.Key.Round,
		Attempt: t.Key.Attempt, Node: n.name}}
	copy(p.Plan[:], t.Plan)
	copy(p.Model[:], t.Model)
	p.Weight = int64(len(n.rows))
	evaluation := model.Evaluation{Examples: 2, Correct: 1, Loss: 2 << 20,
		Positives: make([]int64, eval.Bins), Negatives: make([]int64, eval.Bins)}
	evaluation.Positives[600], evaluation.Negatives[400] = 1, 1
	if n.blind {
		evaluation = model.Evaluation{}
	}
	switch t.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		p.Scalars = schemas.Collect(testSchema(n.f.t), n.rows)
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		plan, err := rounds.ParseJob(t.Job, &rounds.Config{})
		if err != nil {
			n.f.t.Fatal(err)
		}
		v := make([]int32, plan.Network.Size())
		for i := range v {
			v[i] = q
		}
		p.Vectors = [][]int32{v}
		p.Evaluations = []model.Evaluation{evaluation}
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		for range t.Candidates {
			p.Evaluations = append(p.Evaluations, evaluation)
		}
	}
	return p
}

// sealed signs and seals a payload to the task's epoch keys.
func (n *testNode) sealed(t *choirv1.Task, p *fedavg.Payload) (envelope []byte, digest [32]byte) {
	n.f.t.Helper()
	var to []string
	for _, k := range t.Keys {
		to = append(to, k.Recipient)
	}
	envelope, digest, err := seal.SealUpdate(p.Encode(), n.cred.Key, to)
	if err != nil {
		n.f.t.Fatal(err)
	}
	return envelope, digest
}

// upload sends an envelope and returns the outcome.
func (n *testNode) upload(
	ctx context.Context, coordinator string, key *choirv1.RoundKey, envelope []byte, digest [32]byte,
) (*choirv1.Outcome, error) {
	return uploadTo(ctx, n.at(coordinator),
		&choirv1.UploadHeader{Key: key, Update: digest[:], Size: uint64(len(envelope))}, envelope)
}

// answer completes a task with a valid update and returns the receipt.
func (n *testNode) answer(coordinator string, t *choirv1.Task, q int32) audit.Receipt {
	n.f.t.Helper()
	return n.deliver(coordinator, t, n.payload(t, q))
}

// heard retries a call while it fails with Unavailable. A coordinator returns that code while it
// has no leader, for example during an election.
func heard[T any](t testing.TB, what string, call func() (T, error)) (out T) {
	t.Helper()
	var err error
	fixture.Eventually(t, what, func() bool {
		out, err = call()
		return status.Code(err) != codes.Unavailable
	})
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	return out
}

// deliver retries sending a payload, with the same bytes each time, until a coordinator responds.
func (n *testNode) deliver(coordinator string, t *choirv1.Task, p *fedavg.Payload) audit.Receipt {
	n.f.t.Helper()
	envelope, digest := n.sealed(t, p)
	return n.receipt(heard(n.f.t, n.name+" uploads", func() (*choirv1.Outcome, error) {
		return n.upload(n.f.ctx(), coordinator, t.Key, envelope, digest)
	}))
}

func (n *testNode) receipt(out *choirv1.Outcome) audit.Receipt {
	n.f.t.Helper()
	if out.GetReceipt() == nil {
		n.f.t.Fatalf("%s got no receipt but %v", n.name, out)
	}
	r, err := audit.DecodeReceipt(out.GetReceipt().Body)
	if err != nil {
		n.f.t.Fatal(err)
	}
	return r
}

// tasks polls for all nodes concurrently, because a round opens only when enough of them have
// polled.
func (f *testFederation) tasks(nodes []*testNode) []*choirv1.Task {
	f.t.Helper()
	leader := f.leader()
	out := make([]*choirv1.Task, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { out[i] = n.poll(leader) })
	}
	wg.Wait()
	return out
}

// statistics completes round 0 with all the given nodes.
func (f *testFederation) statistics(nodes []*testNode) {
	f.t.Helper()
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { n.answer(f.leader(), n.poll(f.leader()), 0) })
	}
	wg.Wait()
}
