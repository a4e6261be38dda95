package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/secagg"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
)

const (
	stepKeys    = choirv1.Step_STEP_KEYS
	stepShares  = choirv1.Step_STEP_SHARES
	stepInput   = choirv1.Step_STEP_INPUT
	stepConfirm = choirv1.Step_STEP_CONFIRM
	stepUnmask  = choirv1.Step_STEP_UNMASK
)

// puppet is a mock coordinator, controlled by the test, for real nodes a, b, c and so on. It needs
// virtual time.
type puppet struct {
	choirv1.UnimplementedMaskingServer
	t       *testing.T
	p       *testFederation
	cred    *seal.Credential
	epoch   *seal.EpochKey
	service *fedtest.Service
	members []*member
	spoil   func(answers slot, question []byte) []byte // modifies requests to nodes; may be nil

	mu       sync.Mutex // guards the fields below, and each member's fields from offered onwards
	changed  chan struct{}
	models   map[string][]byte
	messages map[slot][]byte // latest message in each slot; for the input step, the upload
	replies  map[slot]*choirv1.ExchangeReply
	closed   map[slot]bool // outcome of each attempt; the slots have no step
}

// slot identifies a node's message in a step of an attempt.
type slot struct {
	node, job string
	round     uint64
	attempt   uint32
	step      choirv1.Step
}

func slotOf(node string, k *choirv1.RoundKey, step choirv1.Step) slot {
	return slot{node, k.Job, k.Round, k.Attempt, step}
}

// member is a node of the puppet's federation.
type member struct {
	*Node
	name, dir string
	key       ed25519.PublicKey
	tune      func(*Config, *Deps)
	stop      func()

	offered  []*choirv1.Task
	declines []*choirv1.Decline
	unfit    []*choirv1.Unfit
	held     []byte // the last update, unmasked
}

// newPuppet starts nodes with a few rows each. tune may be nil.
func newPuppet(t *testing.T, nodes int, tune func(*Config, *Deps)) *puppet {
	c := &puppet{t: t, p: newTestFederation(t, "test"), changed: make(chan struct{}),
		models: map[string][]byte{}, messages: map[slot][]byte{},
		replies: map[slot]*choirv1.ExchangeReply{}, closed: map[slot]bool{}}
	c.service = &fedtest.Service{OnPoll: c.poll, OnUpload: c.upload, OnOutcome: c.outcome,
		OnBlob: c.blob, Masking: c}
	c.cred = c.p.Coordinator("c1", c.service)
	c.epoch = fedtest.Must(seal.NewEpochKey(1))
	for i := range nodes {
		m := &member{name: string(rune('a' + i)), dir: t.TempDir(), tune: tune}
		id, box := c.p.Identity(m.name, "c1"), fedtest.Must(seal.OpenKeys(m.dir+"/keys", rand.Reader))
		c.ok(id.Save(m.dir, box.Sub("identity")))
		m.key, c.members = id.Public(), append(c.members, m)
	}
	for i, m := range c.members { // start only now, because the nodes' calls read c.members
		c.start(m)
		storetest.Import(t, storetest.Fill(t, m.Store(), 8+i), store.Validation, nodetest.CSV(4))
	}
	return c
}

func (c *puppet) ok(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *puppet) start(m *member) {
	m.Node = c.p.node(m.dir, func(cfg *Config, d *Deps) {
		cfg.Name = m.name
		d.Observe.Holding = func(_ string, _ uint64, _ uint32, b []byte) {
			c.change(func() { m.held = b })
		}
		if m.tune != nil {
			m.tune(cfg, d)
		}
	}, "c1")
	n := m.Node
	ctx, cancel := context.WithCancelCause(c.t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	m.stop = sync.OnceFunc(func() {
		cancel(errors.New("terminated signal received"))
		if err := <-done; err != nil {
			c.t.Error(err)
		}
		_ = n.Close()
	})
	c.t.Cleanup(m.stop)
}

func (c *puppet) restart(m *member) {
	m.stop()
	c.start(m)
	c.settle()
}

// settle lets the nodes run for one second of virtual time.
func (c *puppet) settle() {
	time.Sleep(time.Second)
	synctest.Wait()
}

func (c *puppet) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	close(c.changed)
	c.changed = make(chan struct{})
}

// await blocks a call until ready returns true or the timeout expires. It calls ready with the lock
// held.
func (c *puppet) await(ctx context.Context, ms uint64, ready func() bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
	defer cancel()
	for ctx.Err() == nil {
		c.mu.Lock()
		done, changed := ready(), c.changed
		c.mu.Unlock()
		if done {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (c *puppet) caller(ctx context.Context) *member {
	from, _ := peer.FromContext(ctx)
	key := from.AuthInfo.(credentials.TLSInfo).State.PeerCertificates[0].PublicKey
	return c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.key.Equal(key) })]
}

func (c *puppet) poll(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
	m, reply := c.caller(ctx), &choirv1.PollReply{}
	c.change(func() { m.declines, m.unfit = append(m.declines, r.Declined...), r.Unfit })
	c.await(ctx, r.WaitMs, func() bool {
		if r.Working == nil && len(m.offered) > 0 {
			reply.Task, m.offered = m.offered[0], m.offered[1:]
		}
		for _, key := range r.Uncertain {
			if closed, ok := c.closed[slotOf(m.name, key, 0)]; ok {
				reply.Ended = append(reply.Ended, &choirv1.RoundEnd{Key: key, Closed: closed})
			}
		}
		return reply.Task != nil || reply.Ended != nil || len(r.Declined) > 0
	})
	return reply, nil
}

func (c *puppet) Exchange(
	ctx context.Context, r *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	at, reply := slotOf(c.caller(ctx).name, r.Key, r.Step), &choirv1.ExchangeReply{Step: r.Step}
	if r.Ahead {
		at = slotOf(at.node, aheadOf(r.Key), r.Step)
	}
	if r.Step != stepInput {
		c.change(func() { c.messages[at] = r.Message })
	}
	c.await(ctx, r.WaitMs, func() bool {
		if c.replies[at] != nil {
			reply = c.replies[at]
		}
		return c.replies[at] != nil
	})
	return reply, nil
}

func (c *puppet) upload(stream choirv1.Nodes_UploadServer) error {
	h, envelope, err := fedtest.Drain(stream)
	if err != nil {
		return err
	}
	payload := fedtest.Must(seal.DecryptUpdate(envelope, c.epoch)).Payload
	at := slotOf(c.caller(stream.Context()).name, h.Key, stepInput)
	c.change(func() { c.messages[at] = payload })
	return stream.Send(fedtest.OutcomeReply(fedtest.Must(c.outcome(&choirv1.OutcomeRequest{Update: h.Update}))))
}

func (c *puppet) outcome(r *choirv1.OutcomeRequest) (*choirv1.Outcome, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, payload := range c.messages {
		if digest := seal.UpdateDigest(payload); digest == [32]byte(r.Update) {
			return fedtest.SignedReceipt(c.cred, "c1", audit.Receipt{Cluster: "test", Job: at.job,
				Round: at.round, Attempt: at.attempt, Node: at.node, Update: digest}), nil
		}
	}
	return &choirv1.Outcome{}, nil
}

// blob blocks the call until the test has published the model.
func (c *puppet) blob(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
	var body []byte
	c.await(stream.Context(), 3_600_000, func() bool {
		body = c.models[string(r.Id)]
		return body != nil
	})
	if body == nil {
		return pause.For(stream.Context(), time.Hour)
	}
	return stream.Send(&choirv1.BlobChunk{Data: body, Total: uint64(len(body))})
}

// task returns a masked training task for the model generated from seed.
func (c *puppet) task(round uint64, attempt uint32, seed uint64) *choirv1.Task {
	t := c.p.StatisticsTask(c.cred, "c1")
	t.Keys[0].Recipient = c.epoch.Recipient()
	t.Keys[0].Signature = c.epoch.Sign("test", "c1", c.cred.Key)
	body, id := nodetest.Encode(c.t, nodetest.Model(c.t, "toy", seed))
	c.change(func() { c.models[string(id[:])] = body })
	t.Key.Round, t.Key.Attempt = round, attempt
	t.Kind, t.Model = choirv1.RoundKind_ROUND_KIND_TRAIN, id[:]
	t.Job.MinimumCohort = 3
	fedtest.WithSettings(func(s *fedavg.Settings) { s.Privacy.Updates = mechanism.Masked })(t)
	return t
}

func (c *puppet) offer(t *choirv1.Task, to ...*member) {
	c.change(func() {
		for _, m := range to {
			m.offered = append(m.offered, proto.CloneOf(t))
		}
	})
	c.settle()
}

// message returns what a node sent in a step, or nil if it sent nothing.
func (c *puppet) message(m *member, t *choirv1.Task, step choirv1.Step) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.messages[slotOf(m.name, t.Key, step)]
}

// forget discards the messages of a step, as happens when the leader changes.
func (c *puppet) forget(step choirv1.Step) {
	c.change(func() {
		maps.DeleteFunc(c.messages, func(s slot, _ []byte) bool { return s.step == step })
	})
}

// ask sends a step's request to a node. The caller must then call settle.
func (c *puppet) ask(m *member, t *choirv1.Task, step choirv1.Step, question []byte) {
	if c.spoil != nil {
		question = c.spoil(slotOf(m.name, t.Key, step-1), question)
	}
	reply := &choirv1.ExchangeReply{Step: step, Question: question}
	c.change(func() { c.replies[slotOf(m.name, t.Key, step-1)] = reply })
}

// declined returns a node's last decline of an attempt, or nil if there is none.
func (c *puppet) declined(m *member, t *choirv1.Task) *choirv1.Decline {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range slices.Backward(m.declines) {
		if proto.Equal(d.Key, t.Key) {
			return d
		}
	}
	return nil
}

func (c *puppet) announcement(m *member, t *choirv1.Task) *secagg.Announcement {
	c.t.Helper()
	a, err := secagg.ReadKeys(jobspec.WorkDigest(t), m.name, m.key, c.message(m, t, stepKeys))
	if err != nil {
		c.t.Fatalf("keys of %s: %v; it declined with %v\n%s", m.name, err, c.declined(m, t), c.p.Log)
	}
	return a
}

// attempt is a masked round with one group, which the puppet leads as an honest coordinator would.
type attempt struct {
	*puppet
	*choirv1.Task
	in        []*member
	roster    *secagg.Roster
	survivors secagg.Set
}

// open offers a task and runs the attempt until all members have responded in the given step.
func (c *puppet) open(t *choirv1.Task, step choirv1.Step, in ...*member) *attempt {
	c.t.Helper()
	c.offer(t, in...)
	a := &attempt{puppet: c, Task: t, in: in, survivors: 1<<len(in) - 1}
	for s := stepShares; s <= step; s++ {
		a.step(s)
	}
	return a
}

func (a *attempt) all(step choirv1.Step) (all secagg.Messages) {
	for _, m := range a.in {
		all = append(all, a.message(m, a.Task, step))
	}
	return all
}

// step sends a step's request to all members.
func (a *attempt) step(step choirv1.Step) {
	a.t.Helper()
	if step == stepShares {
		var announced []*secagg.Announcement
		for _, m := range a.in {
			announced = append(announced, a.announcement(m, a.Task))
		}
		a.roster, _ = secagg.Arrange(a.Key.Job, jobspec.WorkDigest(a.Task),
			updatecodec.Terms(jobspec.Declare(a.Job).Masks), announced, nil)
	}
	g := a.roster.Groups[0]
	for i, m := range a.in {
		question := g.Message()
		switch step {
		case stepInput:
			question = fedtest.Must(g.Boxes(i, a.all(stepShares)))
		case stepConfirm:
			question = binary.BigEndian.AppendUint64(nil, uint64(a.survivors))
		case stepUnmask:
			question = fedtest.Must(g.Certificate(a.all(stepConfirm)))
		}
		a.ask(m, a.Task, step, question)
	}
	a.settle()
}

// shares decrypts the shares that a node returned in the last step. It returns nil if the node
// returned none.
func (a *attempt) shares(m *member) []byte {
	if sealed := a.message(m, a.Task, stepUnmask); sealed != nil {
		return fedtest.Must(seal.OpenFrom(sealed, a.epoch))
	}
	return nil
}

// unmask returns the sum of the survivors, after checking it against their unmasked updates.
func (a *attempt) unmask() *fedavg.Sum {
	a.t.Helper()
	round := fedtest.Must(jobspec.Parse(a.Job, nil)).ForTask(a.Task).Round(a.Kind, a.Key.Round,
		len(a.Candidates))
	sharers := a.all(stepShares).Senders()
	masked := fedtest.Must(round.Masked(a.roster, []secagg.Set{sharers}))
	sum, answers := masked.NewSum(), make(secagg.Messages, len(a.in))
	var plain []*updatecodec.PendingUpdate
	for i := range a.survivors.All() {
		m := a.in[i]
		payload := a.message(m, a.Task, stepInput)
		fedtest.Must(sum.AddFrom(bytes.NewReader(payload), int64(len(payload))))
		answers[i] = a.shares(m)
		plain = append(plain,
			fedtest.Must(round.NewPending(&fedtest.Must(fedavg.DecodePayload(m.held)).Update,
				training.NodeSeed(a.Task, m.name))))
	}
	total, _, err := masked.Unmask(a.t.Context(), 0, sum, a.all(stepShares), answers)
	a.ok(err)
	want := fedtest.Must(round.Unmasked(a.roster.Unit, a.roster.Groups[0].Evaluates(sharers),
		plain...))
	if fmt.Sprint(total) != fmt.Sprint(want) {
		a.t.Errorf("the sum is\n%v, want\n%v", total, want)
	}
	return total
}

// end ends the attempt, counting only the given nodes.
func (a *attempt) end(counted ...*member) {
	a.change(func() {
		for _, m := range a.in {
			reply, counts := &choirv1.ExchangeReply{Over: true}, slices.Contains(counted, m)
			a.closed[slotOf(m.name, a.Key, 0)] = counts
			if !counts {
				reply.Reason = "its group failed"
			}
			for step := stepKeys; step <= stepUnmask; step++ {
				a.replies[slotOf(m.name, a.Key, step)] = reply
			}
		}
	})
	a.settle()
}

// header returns the header of the node's payload for a task.
func (m *member) header(t *choirv1.Task) fedavg.Header {
	h, _, err := m.outbox.VerifyTask(t)
	if err != nil {
		panic(err)
	}
	return h
}
