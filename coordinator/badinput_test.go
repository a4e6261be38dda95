package coordinator

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/cluster"
	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/eval"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// attack is one node's upload. It is valid except for the changes that a test case makes.
type attack struct {
	n        *testNode
	task     *choirv1.Task
	payload  *fedavg.Payload
	key      ed25519.PrivateKey // signs the update
	to       []string           // recipients
	header   *choirv1.UploadHeader
	envelope []byte
	messages []*choirv1.UploadRequest // sent instead of header and envelope
}

func newAttack(n *testNode, task *choirv1.Task) *attack {
	a := &attack{n: n, task: task, payload: n.payload(task, 1), key: n.cred.Key}
	for _, k := range task.Keys {
		a.to = append(a.to, k.Recipient)
	}
	return a
}

// pack signs and seals the current payload.
func (a *attack) pack(t *testing.T) {
	envelope, digest, err := seal.SealUpdate(a.payload.Encode(), a.key, a.to)
	if err != nil {
		t.Fatal(err)
	}
	a.put(envelope, digest)
}

func (a *attack) put(envelope []byte, digest [32]byte) {
	a.envelope = envelope
	a.header = &choirv1.UploadHeader{Key: a.task.Key, Update: digest[:], Size: uint64(len(envelope))}
}

// send uploads the update and returns the error with which the coordinator rejected it.
func (a *attack) send(ctx context.Context) error {
	client := a.n.at("c1")
	if a.messages == nil {
		_, err := uploadTo(ctx, client, a.header, a.envelope)
		return err
	}
	stream, err := client.Upload(ctx)
	if err != nil {
		return err
	}
	for _, m := range a.messages {
		if stream.Send(m) != nil {
			break // Recv returns the reason
		}
	}
	_ = stream.CloseSend()
	for err == nil {
		_, err = stream.Recv()
	}
	return err
}

func header(h *choirv1.UploadHeader) *choirv1.UploadRequest {
	return &choirv1.UploadRequest{Body: &choirv1.UploadRequest_Header{Header: h}}
}

func chunk(b []byte) *choirv1.UploadRequest {
	return &choirv1.UploadRequest{Body: &choirv1.UploadRequest_Chunk{Chunk: b}}
}

// announced returns an upload header that announces an envelope of the given size.
func (a *attack) announced(size uint64) *choirv1.UploadRequest {
	return header(&choirv1.UploadHeader{Key: a.task.Key, Update: make([]byte, 32), Size: size})
}

// forge builds an envelope with the given signatures instead of those that SealUpdate would create.
func (a *attack) forge(t *testing.T, signed []string, signature, envelope []byte) {
	payload := a.payload.Encode()
	var w canon.Writer
	w.Uint(1)
	w.Uint(uint64(len(signed)))
	for _, r := range signed {
		w.String(r)
	}
	w.Fixed(signature)
	w.Fixed(envelope)
	w.Bytes(payload)
	sealed, err := seal.SealTo(w.Buf, a.to)
	if err != nil {
		t.Fatal(err)
	}
	a.put(sealed, seal.UpdateDigest(payload))
}

func freshRecipient(t *testing.T) string {
	k, err := seal.NewEpochKey(1)
	if err != nil {
		t.Fatal(err)
	}
	return k.Recipient()
}

// badUpdate is one way in which an update can be invalid. The change function runs before the
// update is signed and sealed, and the spoil function runs afterwards.
type badUpdate struct {
	name   string
	change func(t *testing.T, a *attack)
	spoil  func(t *testing.T, a *attack)
	code   codes.Code // defaults to InvalidArgument
	// expected in the error; follows the node and round if the code is InvalidArgument
	text   string
	reason string // reason of the expected incident; empty if there is none
}

// badUpdates lists updates that an honest node never sends, in any round. NaN, infinities and
// values such as 1e30 cannot be represented on the quantisation grid, so the closest equivalents
// are coordinates outside the grid's range.
var badUpdates = []badUpdate{
	{name: "coordinate above the grid",
		change: func(_ *testing.T, a *attack) { a.payload.Vectors[0][3] = fedavg.MaxQ + 1 },
		text:   "vector 0: coordinate 3: 8388609 is outside ±2^23", reason: audit.ReasonShape},
	{name: "coordinate below the grid",
		change: func(_ *testing.T, a *attack) { a.payload.Vectors[0][0] = math.MinInt32 },
		text:   "vector 0: coordinate 0: -2147483648 is outside ±2^23", reason: audit.ReasonShape},
	{name: "norm above the clip",
		change: func(_ *testing.T, a *attack) { a.payload.Vectors[0][0] = 1<<20 + 1 },
		text:   "vector 0: the norm exceeds the clip norm", reason: audit.ReasonShape},
	{name: "short vector",
		change: func(_ *testing.T, a *attack) { a.payload.Vectors[0] = a.payload.Vectors[0][1:] },
		text:   "vector 0: length is 6; expected 7", reason: audit.ReasonShape},
	{name: "long vector",
		change: func(_ *testing.T, a *attack) { a.payload.Vectors[0] = append(a.payload.Vectors[0], 0) },
		text:   "vector 0: length is 8; expected 7", reason: audit.ReasonShape},
	{name: "no vector", change: func(_ *testing.T, a *attack) { a.payload.Vectors = nil },
		text: "got 0 vectors; expected 1", reason: audit.ReasonShape},
	{name: "two vectors", change: func(_ *testing.T, a *attack) {
		a.payload.Vectors = append(a.payload.Vectors, a.payload.Vectors[0])
	}, text: "got 2 vectors; expected 1", reason: audit.ReasonShape},
	{name: "scalars in a training round",
		change: func(_ *testing.T, a *attack) { a.payload.Scalars = []int64{1} },
		text:   "got 1 scalars; expected 0", reason: audit.ReasonShape},
	{name: "negative weight", change: func(_ *testing.T, a *attack) { a.payload.Weight = -2 },
		text: "weight -2 is outside [1, 1000]", reason: audit.ReasonShape},
	{name: "zero weight", change: func(_ *testing.T, a *attack) { a.payload.Weight = 0 },
		text: "weight 0 is outside [1, 1000]", reason: audit.ReasonShape},
	{name: "weight above the cap", change: func(_ *testing.T, a *attack) { a.payload.Weight = 1001 },
		text: "weight 1001 is outside [1, 1000]", reason: audit.ReasonShape},
	{name: "weight that overflows",
		change: func(_ *testing.T, a *attack) { a.payload.Weight = math.MaxInt64 },
		text:   "weight 9223372036854775807 is outside [1, 1000]", reason: audit.ReasonShape},
	{name: "no evaluation", change: func(_ *testing.T, a *attack) { a.payload.Evaluations = nil },
		text: "got 0 evaluations; expected 1", reason: audit.ReasonShape},
	{name: "negative examples",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Examples = -1 },
		text:   "evaluation 0: the number of examples is -1; expected 0 to 1048576", reason: audit.ReasonShape},
	{name: "more correct than examples",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Correct = 3 },
		text:   "evaluation 0: 3 correct of 2 examples", reason: audit.ReasonShape},
	{name: "negative loss",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Loss = -1 },
		text:   "evaluation 0: the loss sum -1 is outside", reason: audit.ReasonShape},
	{name: "loss of 1e18",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Loss = 1e18 },
		text:   "evaluation 0: the loss sum 1000000000000000000 is outside", reason: audit.ReasonShape},
	{name: "negative bin",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Positives[5] = -1 },
		text:   "evaluation 0: histogram bin 5 has the counts -1 and 0", reason: audit.ReasonShape},
	{name: "histogram of more than the examples",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Negatives[0] = 2 },
		text:   "evaluation 0: the histograms hold 4 examples; expected 2", reason: audit.ReasonShape},
	{name: "short histogram",
		change: func(_ *testing.T, a *attack) { a.payload.Evaluations[0].Positives = []int64{2} },
		text: fmt.Sprintf("evaluation 0: the histograms have 1 and %d bins; expected %[1]d",
			eval.Bins),
		reason: audit.ReasonShape},

	{name: "other attempt", change: func(_ *testing.T, a *attack) { a.payload.Attempt = 2 },
		text:   `the update is for round 1 attempt 2 of job "job", not round 1 attempt 1 of job "job"`,
		reason: audit.ReasonReplay},
	{name: "other round", change: func(_ *testing.T, a *attack) { a.payload.Round = 7 },
		text:   `the update is for round 7 attempt 1 of job "job", not round 1 attempt 1 of job "job"`,
		reason: audit.ReasonReplay},
	{name: "other job", change: func(_ *testing.T, a *attack) { a.payload.Job = "jobs" },
		text:   `the update is for round 1 attempt 1 of job "jobs", not round 1 attempt 1 of job "job"`,
		reason: audit.ReasonReplay},
	{name: "other federation", change: func(_ *testing.T, a *attack) { a.payload.Cluster = "shop" },
		text: `the update is for federation "shop", not "test"`, reason: audit.ReasonReplay},
	{name: "other plan", change: func(_ *testing.T, a *attack) { a.payload.Plan[0] ^= 1 },
		text: "the update was computed for a different round plan", reason: audit.ReasonReplay},
	{name: "other model", change: func(_ *testing.T, a *attack) { a.payload.Model[0] ^= 1 },
		text: "the update was not computed from the round's starting model", reason: audit.ReasonReplay},

	{name: "in another node's name",
		change: func(_ *testing.T, a *attack) { a.payload.Node = "victim" },
		text:   "verify update of node victim: update: signature is invalid",
		reason: audit.ReasonSignature},
	{name: "in the name of a node that never enrolled",
		change: func(_ *testing.T, a *attack) { a.payload.Node = "ghost" },
		text:   `the update is from node "ghost", which is not enrolled`, reason: audit.ReasonSignature},
	{name: "signed by a foreign key", change: func(t *testing.T, a *attack) {
		key, err := seal.NewKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		a.key = key
	}, text: "update: signature is invalid", reason: audit.ReasonSignature},
	{name: "unsigned", spoil: func(t *testing.T, a *attack) {
		a.forge(t, a.to, make([]byte, 64), make([]byte, 64))
	}, text: "update: signature is invalid", reason: audit.ReasonSignature},
	{name: "signed for other recipients", spoil: func(t *testing.T, a *attack) {
		digest := seal.UpdateDigest(a.payload.Encode())
		a.forge(t, a.to, seal.Sign(a.key, "choir/update/v1", digest[:]), make([]byte, 64))
	}, text: "envelope: signature is invalid", reason: audit.ReasonSignature},
	{name: "not a payload", spoil: func(t *testing.T, a *attack) {
		envelope, digest, err := seal.SealUpdate([]byte("garbage"), a.key, a.to)
		if err != nil {
			t.Fatal(err)
		}
		a.put(envelope, digest)
	}, text: "decode update: unknown version 103", reason: audit.ReasonEncoding},
	{name: "payload with a byte too many", spoil: func(t *testing.T, a *attack) {
		envelope, digest, err := seal.SealUpdate(append(a.payload.Encode(), 0), a.key, a.to)
		if err != nil {
			t.Fatal(err)
		}
		a.put(envelope, digest)
	}, text: "decode update: ", reason: audit.ReasonEncoding},

	{name: "sealed to a stranger's key",
		change: func(t *testing.T, a *attack) { a.to = []string{freshRecipient(t)} },
		text:   "open envelope: decrypt: the data was not encrypted to this key",
		reason: audit.ReasonDecrypt},
	{name: "not sealed", spoil: func(_ *testing.T, a *attack) {
		a.put(a.payload.Encode(), seal.UpdateDigest(a.payload.Encode()))
	}, text: "open envelope: decrypt: no age header", reason: audit.ReasonDecrypt},
	{name: "flipped bit in the age header",
		spoil: func(_ *testing.T, a *attack) { a.envelope[60] ^= 1 },
		text:  "open envelope: ", reason: audit.ReasonDecrypt},
	{name: "flipped bit in the envelope",
		spoil: func(_ *testing.T, a *attack) { a.envelope[len(a.envelope)/2] ^= 1 },
		text:  "open envelope: ", reason: audit.ReasonDecrypt},
	{name: "cut envelope", spoil: func(_ *testing.T, a *attack) {
		a.envelope = a.envelope[:len(a.envelope)-1]
		a.header.Size--
	}, text: "open envelope: ", reason: audit.ReasonDecrypt},
	{name: "another update's digest", spoil: func(_ *testing.T, a *attack) { a.header.Update[0] ^= 1 },
		text:   "the update's digest does not match the digest in the upload header",
		reason: audit.ReasonEncoding},

	{name: "size 0", spoil: func(_ *testing.T, a *attack) { a.header.Size = 0 },
		text: "the envelope has 0 bytes; expected 1 to ", reason: audit.ReasonShape},
	{name: "size above the limit", spoil: func(_ *testing.T, a *attack) { a.header.Size = 1 << 20 },
		text: "the envelope has 1048576 bytes; expected 1 to ", reason: audit.ReasonShape},
	{name: "size that overflows",
		spoil: func(_ *testing.T, a *attack) { a.header.Size = math.MaxUint64 },
		text:  "the envelope has 18446744073709551615 bytes; expected 1 to ", reason: audit.ReasonShape},
	{name: "more bytes than announced", spoil: func(_ *testing.T, a *attack) { a.header.Size-- },
		text: "chunk of ", reason: audit.ReasonEncoding},
	{name: "fewer bytes than announced", spoil: func(_ *testing.T, a *attack) { a.header.Size++ },
		code: codes.DataLoss, text: "upload ended after "},
	{name: "empty chunk",
		spoil: func(_ *testing.T, a *attack) {
			a.messages = []*choirv1.UploadRequest{a.announced(10),
				chunk(nil)}
		},
		text: "chunk of 0 bytes at offset 0 of 10", reason: audit.ReasonEncoding},
	{name: "header twice",
		spoil: func(_ *testing.T, a *attack) {
			a.messages = []*choirv1.UploadRequest{a.announced(10),
				a.announced(10)}
		},
		text: "chunk of 0 bytes at offset 0 of 10", reason: audit.ReasonEncoding},
	{name: "oversized message", spoil: func(_ *testing.T, a *attack) {
		a.messages = []*choirv1.UploadRequest{a.announced(10), chunk(make([]byte, 5<<20))}
	}, code: codes.ResourceExhausted, text: "received message larger than max"},
	{name: "no message",
		spoil: func(_ *testing.T, a *attack) { a.messages = []*choirv1.UploadRequest{} },
		code:  codes.InvalidArgument, text: "upload: the first message must be a header with a digest"},
	{name: "chunk first",
		spoil: func(_ *testing.T, a *attack) { a.messages = []*choirv1.UploadRequest{chunk(a.envelope)} },
		text:  "upload: the first message must be a header with a digest"},
	{name: "short update digest",
		spoil: func(_ *testing.T, a *attack) { a.header.Update = a.header.Update[:31] },
		text:  "upload: the first message must be a header with a digest"},
	{name: "unknown job", spoil: func(_ *testing.T, a *attack) {
		a.header.Key = &choirv1.RoundKey{Job: "nobody's", Round: 1, Attempt: 1}
	}, code: codes.NotFound,
		text: `upload: this coordinator has no record of round 1, attempt 1 of job "nobody's"`},
	{name: "no round", spoil: func(_ *testing.T, a *attack) { a.header.Key = nil },
		code: codes.NotFound,
		text: `upload: this coordinator has no record of round 0, attempt 0 of job ""`},
}

// Every invalid update is rejected with an error that gives the reason and names the node. If the
// node is at fault, an incident with that reason is recorded. No invalid update is counted: each
// node's valid update is accepted afterwards, and the round closes with the sum of the valid
// updates.
func TestBadUpdates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		var names []string
		for i := range badUpdates {
			names = append(names, fmt.Sprintf("n%02d", i))
		}
		nodes := f.enrol(append(names, "victim", "thief")...)
		spec := algorithmJob(t, 2, fedavg.Settings{
			Local:   fedavg.LocalSettings{Epochs: 1, Batch: 1, LearningRate: .1},
			Privacy: fedavg.Privacy{Clip: 1}, // 2^20 on a grid of range 8
		})
		f.submit(spec)
		f.statistics(nodes)
		tasks := f.tasks(nodes)
		victim, thief := len(badUpdates), len(badUpdates)+1
		good := make([]*attack, len(nodes))
		for i, n := range nodes {
			good[i] = newAttack(n, tasks[i])
			good[i].pack(t)
		}
		answers := make([]chan error, len(badUpdates))
		for i, bad := range badUpdates { // run the cases concurrently
			a := newAttack(nodes[i], tasks[i])
			if bad.change != nil {
				bad.change(t, a)
			}
			a.pack(t)
			if bad.spoil != nil {
				bad.spoil(t, a)
			}
			answers[i] = make(chan error, 1)
			go func() { answers[i] <- a.send(f.ctx()) }()
		}
		for i, bad := range badUpdates {
			t.Log("case:", bad.name)
			text := bad.text
			if bad.reason != "" {
				text = fmt.Sprintf("node %s, round 1: ", nodes[i].name)
			}
			f.refused(t, <-answers[i], cmp.Or(bad.code, codes.InvalidArgument), text, bad.text)
			f.incidentOf(nodes[i].name, bad.reason)
		}
		stolen := *good[victim]
		stolen.n = nodes[thief]
		f.refused(t, stolen.send(f.ctx()), codes.InvalidArgument,
			"node thief, round 1: node thief sent an update that belongs to node victim")
		f.incidentOf("thief", audit.ReasonSignature)

		var sending sync.WaitGroup
		for _, a := range good {
			sending.Go(func() {
				out, err := uploadTo(f.ctx(), a.n.at("c1"), a.header, a.envelope)
				if err != nil || out.GetReceipt() == nil {
					t.Errorf("the honest update of %s: %v, %v", a.n.name, out, err)
				}
			})
		}
		sending.Wait()
		if t.Failed() {
			return
		}
		r := f.round("c1", 1, state.PhaseClosed)
		want := fedavg.NewSum(fedavg.Shape{Vectors: []int{7}, Evaluations: 1, WeightCap: 1000})
		refused := 1 // starts at 1 to count the thief's incident
		for i, a := range good {
			if err := want.Add(&a.payload.Update); err != nil {
				t.Fatal(err)
			}
			if i < len(badUpdates) && badUpdates[i].reason != "" {
				refused++
			}
		}
		if int(r.Count) != len(nodes) || r.Sum != want.Digest() || int(r.Refused) != refused {
			t.Errorf("%d updates counted, want %d; %d nodes refused, want %d; sum %v", r.Count, len(nodes),
				r.Refused, refused, r.Sum)
		}

		// In round 2, an update that was valid in round 1 is a replay.
		task := nodes[0].poll("c1")
		replay := *good[0]
		replay.header = &choirv1.UploadHeader{Key: task.Key, Update: good[0].header.Update,
			Size: good[0].header.Size}
		f.refused(t, replay.send(f.ctx()), codes.InvalidArgument,
			`node n00, round 2: the update is for round 1 attempt 1 of job "job", `+
				`not round 2 attempt 1 of job "job"`)
		s := f.wait("c1", "incident of n00",
			func(s *state.State) bool { return s.Jobs["job"].Find(2, 1).Incidents["n00"] != "" })
		if r := s.Jobs["job"].Find(2, 1); r.Incidents["n00"] != audit.ReasonReplay || r.Count != 0 {
			t.Errorf("incidents %v, %d counted", r.Incidents, r.Count)
		}
	})
}

// refused checks the status code of an error and that its message contains the given texts.
func (f *testFederation) refused(t *testing.T, err error, code codes.Code, texts ...string) {
	t.Helper()
	if status.Code(err) != code {
		t.Errorf("%v, want code %v", err, code)
	}
	for _, text := range texts {
		if !strings.Contains(status.Convert(err).Message(), text) {
			t.Errorf("%q, want %q in it", status.Convert(err).Message(), text)
		}
	}
}

// incidentOf waits for a node's incident in round 1, if one is expected, and checks that no update
// of the node was counted.
func (f *testFederation) incidentOf(node, reason string) {
	f.t.Helper()
	s := f.wait("c1", "incident of "+node, func(s *state.State) bool {
		return reason == "" || s.Jobs["job"].Find(1, 1).Incidents[node] != ""
	})
	r := s.Jobs["job"].Find(1, 1)
	if _, counted := r.Accepted[node]; r.Incidents[node] != reason || counted {
		f.t.Errorf("%s: incident %q, want %q; counted: %v", node, r.Incidents[node], reason, counted)
	}
}

// A node that repeatedly sends invalid updates uses only one log entry, and no spool space or
// memory.
func TestNonsenseAgainAndAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, nodes, tasks := trained(t, 1, Observer{}, "a", "b")
		m := f.member("c1")
		a := newAttack(nodes[0], tasks[0])
		a.payload.Weight = 0
		a.pack(t)
		f.refused(t, a.send(f.ctx()), codes.InvalidArgument, "weight 0")
		s := f.wait("c1", "incident",
			func(s *state.State) bool { return s.Jobs["job"].Find(1, 1).Refused == 1 })
		for range 20 {
			f.refused(t, a.send(f.ctx()), codes.InvalidArgument, "weight 0")
		}
		nodes[0].answer("c1", tasks[0], 1)
		if now := m.replica.State().Index; now > s.Index+1 {
			t.Errorf("the log grew by %d entries, want the batch alone", now-s.Index)
		}
		f.spoolEmpty("c1")
		// Get the existing collector.
		k := m.rounds.Collector(attempt.Of(tasks[0].Key), nil, false)
		f.eventually("the committed update is forgotten", func() bool { return k.InMemory() == 0 })
	})
}

func (f *testFederation) spoolEmpty(name string) {
	f.t.Helper()
	dir := filepath.Join(f.member(name).cfg.Dir, "spool")
	f.eventually("spool is empty", func() bool {
		entries, err := os.ReadDir(dir)
		if err != nil {
			f.t.Fatal(err)
		}
		return len(entries) == 0
	})
}

// A node sends a second, different update while its first is still waiting for a batch. The second
// update is rejected and leaves nothing in the spool. An incident with both digests is recorded,
// regardless of earlier incidents.
func TestEquivocationBeforeTheBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, nodes, tasks := trained(t, 1, Observer{}, "a", "b")
		m, n := f.member("c1"), nodes[0]
		s := m.replica.State()
		shape, err := m.rounds.Shape(s.Jobs["job"], s.Jobs["job"].Find(1, 1))
		if err != nil {
			t.Fatal(err)
		}
		bad := newAttack(n, tasks[0])
		bad.payload.Weight = 0
		bad.pack(t)
		f.refused(t, bad.send(f.ctx()), codes.InvalidArgument, "weight 0")
		f.incidentOf("a", audit.ReasonShape)
		m.rounds.Config.BatchDelay = time.Minute
		k := m.rounds.Collector(attempt.Of(tasks[0].Key), updatecodec.Plain(shape), false)
		k.BeginUpload() // another upload is in progress, so the batch waits
		sent := make(chan *choirv1.Outcome, 1)
		first, digest := n.sealed(tasks[0], n.payload(tasks[0], 1))
		ctx := f.ctx()
		go func() {
			out, err := n.upload(ctx, "c1", tasks[0].Key, first, digest)
			if err != nil {
				t.Error(err)
			}
			sent <- out
		}()
		f.eventually("the first waits", func() bool { return k.Pending() == 1 })
		second, other := n.sealed(tasks[0], n.payload(tasks[0], 2))
		_, err = n.upload(f.ctx(), "c1", tasks[0].Key, second, other)
		f.refused(t, err, codes.InvalidArgument,
			"node a, round 1: node a signed two different updates for one attempt")
		s = f.wait("c1", "incident", func(s *state.State) bool {
			return s.Jobs["job"].Find(1, 1).Incidents["a"] == audit.ReasonEquivocation
		})
		record, err := audit.Decode(s.Log.Record(s.Log.Size() - 1))
		if err != nil {
			t.Fatal(err)
		}
		if i, ok := record.(*audit.Incident); !ok || [32]byte(i.First) != digest ||
			[32]byte(i.Second) != other {
			t.Errorf("the last record is %+v", record)
		}
		k.EndUpload()
		if r := n.receipt(<-sent); r.Update != digest {
			t.Errorf("receipt for %x, want %x", r.Update, digest)
		}
		f.spoolEmpty("c1")
	})
}

// An unauthorised caller receives a TLS alert during the handshake.
func TestStrangersHearAnAlert(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		_, strangers := f.people()
		for _, p := range strangers {
			err := f.listen("c1", p.cred)
			if err == nil || !strings.HasPrefix(err.Error(), "remote error: tls: ") {
				t.Errorf("%s: %v", p.who, err)
			}
		}
		if _, err := choirv1.NewOperatorsClient(f.connect("c1", f.operator)).GetStatus(f.ctx(),
			&choirv1.StatusRequest{}); err != nil {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// Every field of a job specification is validated before the job enters the log. The error names
// the field and its valid range.
func TestBadJobs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		operators := f.operators()
		type job = *choirv1.JobSpec
		for _, c := range []struct {
			change func(job)
			text   string
		}{
			{func(s job) { s.Name = "" }, `job name "": expected 1 to 63 characters from`},
			{func(s job) { s.Name = "../job" }, `job name "../job": expected 1 to 63 characters from`},
			{func(s job) { s.Model = "A" }, `model name "A": expected 1 to 63 characters from`},
			{func(s job) { s.Schema = nil }, "job job: expected either a schema or an examples"},
			{func(s job) { s.Schema = []byte(`{"name":"toy","colour":"red"}`) }, "colour"},
			{func(s job) { s.Algorithm = nil }, "job job: hidden: number of layers is 0; expected 1 to 8"},
			{func(s job) { s.Algorithm = []byte("{") }, "job job: algorithm must be valid JSON"},
			{func(s job) { s.Algorithm = []byte(`{"a":1}`) }, `json: unknown field "a"`},
			{func(s job) { s.Hidden = []uint32{2} }, "job job: algorithm replaces hidden"},
			{func(s job) { s.Rounds = 0 }, "job job: rounds is 0; expected 1 to"},
			{func(s job) { s.Rounds = math.MaxUint64 }, "job job: rounds is "},
			{func(s job) { s.WeightCap = 0 }, "job job: weight_cap is 0; expected 1 to"},
			{func(s job) { s.WeightCap = math.MinInt64 }, "job job: weight_cap is -9.2"},
			{func(s job) { s.WeightCap = fedavg.MaxWeight + 1 }, "job job: weight_cap is "},
			{func(s job) { s.MinimumCohort = 0 }, "job job: minimum_cohort is 0; expected 1 to 65536"},
			{func(s job) { s.Goal = 1 << 17 }, "job job: goal is 131072; expected 0 to 65536"},
			{func(s job) { s.MinimumCohort, s.Goal = 3, 2 }, "job job: goal 2 is below minimum_cohort 3"},
			{func(s job) { s.DurationMs = 99 }, "job job: duration_ms is 99; expected 100 to"},
			{func(s job) { s.DurationMs = math.MaxUint64 }, "job job: duration_ms is "},
			{func(s job) { s.MaxAttempts = 0 }, "job job: max_attempts is 0; expected 1 to 1000"},
			{func(s job) { s.GateInt8Ppm = -1 }, "job job: gate_int8_ppm is -1; expected 0 to"},
			{func(s job) { s.GateStudentPpm = 1e6 + 1 }, "job job: gate_student_ppm is "},
			{func(s job) { s.StudentHidden = 1 << 20 }, "job job: student_hidden is "},
			{func(s job) { s.StudentRows = 1 << 30 }, "job job: student_rows is "},
			{func(s job) { s.StudentTemperature = 0 },
				"job job: student_temperature is 0; expected 0.1 to 100"},
			{func(s job) { s.StudentEpochs = 1001 }, "job job: student_epochs is 1001; expected 0 to 1000"},
			{func(s job) { s.WaitMs = math.MaxUint64 }, "job job: wait_ms is "},
			{func(s job) { s.StudentRate = -1 }, "job job: student_rate is -1; expected"},
			{func(s job) { s.Validation = []byte{1} },
				"submit job: the specification refers to a validation set"},
			{func(s job) { s.Validation = make([]byte, 32) },
				"submit job: the specification refers to a validation set"},
			{func(s job) { s.Public = make([]byte, 32) },
				"submit job: the specification refers to a public set"},
		} {
			spec := testJob(t, 1)
			c.change(spec)
			_, err := operators.SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: spec})
			f.refused(t, err, codes.InvalidArgument, "submit job: ", c.text)
		}
		_, err := operators.SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{})
		f.refused(t, err, codes.InvalidArgument, "submit job: the job has no specification")
		for csv, text := range map[string]string{
			"x,y\n0.5,true\n0.5,perhaps\n": "validation:3",
			"x,y\n":                        "validation: the file has no rows",
			"x,z\n0.5,true\n":              "validation",
		} {
			_, err := operators.SubmitJob(f.ctx(),
				&choirv1.SubmitJobRequest{Spec: testJob(t, 1), Validation: []byte(csv)})
			f.refused(t, err, codes.InvalidArgument, "submit job: ", text)
		}
		if jobs := f.member("c1").replica.State().Jobs; len(jobs) > 0 {
			t.Fatalf("jobs %v", jobs)
		}
		f.submit(testJob(t, 1))
	})
}

// Requests for things that do not exist return errors that explain what is missing.
func TestBadQuestions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a")[0]
		nodes, operators, ctx := n.at("c1"), f.operators(), f.ctx()
		blob := func(id []byte) error {
			stream, err := operators.GetBlob(ctx, &choirv1.BlobRequest{Id: id})
			if err == nil {
				_, err = stream.Recv()
			}
			return err
		}
		nodeBlob := func(id []byte) error {
			stream, err := nodes.GetBlob(ctx, &choirv1.BlobRequest{Id: id})
			if err == nil {
				_, err = stream.Recv()
			}
			return err
		}
		id := make([]byte, 32)
		id[0] = 0xab
		f.refused(t, blob(id), codes.NotFound, "blob ab00", "is not public")
		f.refused(t, nodeBlob(id), codes.NotFound, "blob ab00", "is not public")
		f.refused(t, nodeBlob(make([]byte, 32)), codes.NotFound, "blob 0000", "is not public")
		f.refused(t, blob([]byte{1}), codes.InvalidArgument, "the blob ID has 1 bytes; expected 32")
		_, err := operators.GetJob(ctx, &choirv1.GetJobRequest{Name: "jab"})
		f.refused(t, err, codes.NotFound, `job "jab" does not exist`)
		_, err = nodes.GetRelease(ctx, &choirv1.ReleaseRequest{Model: "toy", Version: 3})
		f.refused(t, err, codes.NotFound, `model "toy" has no release 3`)
		_, err = nodes.GetOutcome(ctx, &choirv1.OutcomeRequest{Update: []byte{1}})
		f.refused(t, err, codes.InvalidArgument, "get outcome: the update's digest is missing")
		for _, life := range []uint64{0, uint64(maxTokenLife/time.Millisecond) + 1,
			math.MaxUint64/1_000_000 + 2, math.MaxUint64} {
			_, err = operators.CreateToken(ctx, &choirv1.CreateTokenRequest{LifetimeMs: life})
			f.refused(t, err, codes.InvalidArgument,
				fmt.Sprintf("create token: lifetime_ms is %d; expected 1 to 2592000000 (30 days)", life))
		}
		_, err = operators.CreateToken(ctx, &choirv1.CreateTokenRequest{LifetimeMs: 1000,
			Labels: map[string]string{"x": strings.Repeat("x", 1<<16)}})
		f.refused(t, err, codes.InvalidArgument, "create token: ", "but the limit is 65536")
	})
}

// A committed batch with a single update reveals that node's statistics or delta. Only coordinators
// may therefore fetch batches. Nodes and operators get an error that the blob is not public, both
// during and after the round.
func TestBatchesAreForCoordinatorsOnly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		f.submit(testJob(t, 2))
		type receiver interface {
			Recv() (*choirv1.BlobChunk, error)
		}
		ask := func(id state.Digest,
			get func(context.Context, *choirv1.BlobRequest) (receiver, error)) error {
			stream, err := get(f.ctx(), &choirv1.BlobRequest{Id: id[:]})
			if err == nil {
				_, err = stream.Recv()
			}
			return err
		}
		as := map[string]func(context.Context, *choirv1.BlobRequest) (receiver, error){
			"its node": func(ctx context.Context, r *choirv1.BlobRequest) (receiver, error) {
				return nodes[0].at("c1").GetBlob(ctx, r)
			},
			"another node": func(ctx context.Context, r *choirv1.BlobRequest) (receiver, error) {
				return nodes[1].at("c1").GetBlob(ctx, r)
			},
			"an operator": func(ctx context.Context, r *choirv1.BlobRequest) (receiver, error) {
				return f.operators().GetBlob(ctx, r)
			},
		}
		peer := choirv1.NewPeersClient(f.connect("c1", f.member("c1").deps.Credential))
		check := func(id state.Digest) {
			t.Helper()
			if err := ask(id, func(ctx context.Context, r *choirv1.BlobRequest) (receiver,
				error) {
				return peer.FetchBlob(ctx, r)
			}); err != nil {
				t.Errorf("a coordinator: %v", err)
			}
			for who, get := range as {
				if err := ask(id, get); status.Code(err) != codes.NotFound ||
					!strings.Contains(err.Error(), "is not public") {
					t.Errorf("%s asks for batch %v: %v", who, id, err)
				}
			}
		}
		for number := range uint64(2) { // statistics, training
			tasks := f.tasks(nodes)
			nodes[0].answer("c1", tasks[0], 1)
			id := f.member("c1").rounds.Latest("job", f.round("c1", number, state.PhaseOpen)).Batches[0].ID
			check(id)
			nodes[1].answer("c1", tasks[1], 1)
			f.round("c1", number, state.PhaseClosed)
			check(id)
		}
	})
}

// An invalid configuration is rejected with an error that names the field.
func TestBadConfig(t *testing.T) {
	for _, c := range []struct {
		change func(*Config)
		text   string
	}{
		{func(c *Config) { c.Name = "C 1" }, `coordinator config: Name: coordinator name "C 1"`},
		{func(c *Config) { c.Cluster = "" }, "coordinator config: Cluster is missing"},
		{func(c *Config) { c.Dir = "" }, "coordinator config: Dir is missing"},
		{func(c *Config) { c.Address = "" }, "coordinator config: Address is missing"},
		{func(c *Config) { c.Address = "abc" }, "coordinator config: Address is abc; expected host:port"},
		{func(c *Config) { c.Address = "true" },
			"coordinator config: Address is true; expected host:port"},
		{func(c *Config) { c.Address = "host:port" },
			"coordinator config: Address is host:port; expected host:port with a port from 1 to 65535"},
		{func(c *Config) { c.Address = "127.0.0.1:99999" },
			"coordinator config: Address is 127.0.0.1:99999; expected host:port"},
		{func(c *Config) { c.Address = "127.0.0.1:0" },
			"coordinator config: Address is 127.0.0.1:0; expected host:port"},
		{func(c *Config) { c.Address = ":7777" },
			"coordinator config: Address is :7777; expected a host that nodes and peers can connect to"},
		{func(c *Config) { c.Address = "0.0.0.0:7777" },
			"coordinator config: Address is 0.0.0.0:7777; expected a host"},
		{func(c *Config) { c.Address = "[::]:7777" },
			"coordinator config: Address is [::]:7777; expected a host"},
		{func(c *Config) { c.Listen = "0.0.0.0" },
			"coordinator config: Listen is 0.0.0.0; expected host:port"},
		{func(c *Config) { c.Health = "127.0.0.1:99999" },
			"coordinator config: Health is 127.0.0.1:99999; expected a loopback address"},
		{func(c *Config) { c.Heartbeat = time.Millisecond },
			"coordinator config: Heartbeat is 1; expected 50 to 10000 ms"},
		{func(c *Config) { c.BatchUpdates = 65 },
			"coordinator config: BatchUpdates is 65; expected 1 to 64 updates"},
		{func(c *Config) { c.BatchDelay = 0 },
			"coordinator config: BatchDelay is 0; expected 1 to 10000 ms"},
		{func(c *Config) { c.Uploads = 0 },
			"coordinator config: Uploads is 0; expected 1 to 1024 uploads"},
		{func(c *Config) { c.MaxUpdate = 1 << 31 },
			"coordinator config: MaxUpdate is 2147483648; expected 1024 to 1073741824 bytes"},
		{func(c *Config) { c.Voters = nil },
			"coordinator config: Voters is 0; expected 1 to 7 coordinators"},
		{func(c *Config) { c.Voters[0].Name = "c2" }, "coordinator config: c1 is not listed in Voters"},
	} {
		cfg := DefaultConfig()
		cfg.Name, cfg.Cluster, cfg.Dir, cfg.Address = "c1", "test", filepath.Join(t.TempDir(), "c1"),
			"127.0.0.1:1"
		cfg.Voters = []cluster.Voter{{Name: "c1", Address: cfg.Address}}
		c.change(&cfg)
		_, err := New(cfg, Deps{Credential: &seal.Credential{}})
		if err == nil || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%v, want %q", err, c.text)
		}
		if _, err := os.Stat(cfg.Dir); cfg.Dir != "" && !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the directory was made: %v", c.text, err)
		}
	}
}

// If a path is not writable, startup fails with an error that names the path, and nothing is left
// running.
func TestDirectoryThatCannotBeWritten(t *testing.T) {
	for _, blocked := range []string{"", "keys", "spool", "raft.db", "snapshots"} {
		t.Run("instead of "+filepath.Join("DIR", blocked), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFederation(t, inMemory(t))
				m := f.founders(1)[0]
				path := filepath.Join(m.cfg.Dir, blocked)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if blocked == "raft.db" {
					if err := os.Mkdir(path, 0o700); err != nil {
						t.Fatal(err)
					}
				} else if err := os.WriteFile(path, nil, 0o600); err != nil {
					t.Fatal(err)
				}
				c, err := New(m.cfg, m.deps)
				if err == nil {
					err = c.Run(f.ctx())
				}
				if err == nil || !strings.Contains(err.Error(), path) ||
					!strings.Contains(err.Error(), "coordinator c1: ") {
					t.Errorf("%v, want the coordinator and %s in it", err, path)
				}
				_ = m.deps.Listener.Close()
			})
		})
	}
}

// If the port is in use, startup fails with an error that names the address. When the caller
// provides no listener, the coordinator opens one on its own address.
func TestPortInUse(t *testing.T) {
	t.Parallel()
	f := newFederation(t, loopback{t}) // the error must come from the kernel
	m := f.founders(1)[0]
	taken := m.deps.Listener
	m.deps.Listener = nil
	c, err := New(m.cfg, m.deps)
	if err != nil {
		t.Fatal(err)
	}
	err = c.Run(f.ctx())
	if want := "run coordinator c1: listen tcp " + m.cfg.Address + ": bind: address already in use"; err == nil || err.Error() != want {
		t.Fatalf("%v, want %s", err, want)
	}
	if err := taken.Close(); err != nil {
		t.Fatal(err)
	}
	f.run(m) // now the coordinator starts
	f.wait("c1", "founded", func(s *state.State) bool { return s.Cluster != "" })
}

// If its listener is closed unexpectedly, a coordinator exits with an error instead of running
// without a listener.
func TestListenerClosed(t *testing.T) {
	t.Parallel()
	f := newFederation(t, loopback{t}).found(1) // the error must come from a real listener
	m := f.member("c1")
	if err := m.deps.Listener.Close(); err != nil {
		t.Fatal(err)
	}
	err := <-m.done
	m.done <- nil // the test's cleanup waits for this
	if !errors.Is(err, net.ErrClosed) ||
		!strings.Contains(err.Error(), "run coordinator c1: serve: ") {
		t.Fatal(err)
	}
}

// An update that spans several chunks is accepted, but a chunk that is one byte too large is
// rejected.
func TestUpdateOfManyChunks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a")
		f.submit(testJob(t, 1, 1<<14, 10))
		f.statistics(nodes)
		task := nodes[0].poll("c1")
		a := newAttack(nodes[0], task)
		for i := range a.payload.Vectors[0] {
			a.payload.Vectors[0][i] = int32(i) << 5 // large enough to need three bytes each
		}
		a.pack(t)
		if len(a.envelope) < 2*rpc.ChunkBytes {
			t.Fatalf("the envelope has %d bytes", len(a.envelope))
		}
		a.messages = []*choirv1.UploadRequest{header(a.header)}
		for part := range slices.Chunk(a.envelope, rpc.ChunkBytes+1) {
			a.messages = append(a.messages, chunk(part))
		}
		f.refused(t, a.send(f.ctx()), codes.InvalidArgument,
			fmt.Sprintf("chunk of %d bytes at offset 0 of %d", rpc.ChunkBytes+1, len(a.envelope)))
		out, err := uploadTo(f.ctx(), nodes[0].at("c1"), a.header, a.envelope)
		if err != nil {
			t.Fatal(err)
		}
		nodes[0].receipt(out)
		f.round("c1", 1, state.PhaseClosed)
	})
}
