package rounds

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing/synctest"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/fixture"
	"choir.example/coordinator/internal/intake"
	"choir.example/fedavg"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// This file simulates the nodes of these tests. They have no network connection and no rows, but
// their updates are signed and sealed.

// arrive connects the given nodes, each of which then keeps a long poll open.
func (l *testLeader) arrive(nodes string) {
	for _, node := range strings.Fields(nodes) {
		l.presence.NoteConnection(node, true)
		l.polls[node] = l.presence.BeginCall(node)
		l.says(node, &choirv1.PollRequest{})
	}
}

// says simulates a poll from a connected node.
func (l *testLeader) says(node string, req *choirv1.PollRequest) {
	req.Protocol = cmp.Or(req.Protocol, protocol.Current)
	l.presence.BeginPoll(context.Background(), node, req)()
	if len(req.Declined) > 0 {
		l.NoteDeclines(l.Replica.State(), node, req.Declined)
	}
	synctest.Wait()
}

// vanish drops a node's connection abruptly.
func (l *testLeader) vanish(node string) {
	l.polls[node]()
	delete(l.polls, node)
	l.presence.NoteConnection(node, false)
}

func (l *testLeader) header(r *state.Round, node string) fedavg.Header {
	return fedavg.Header{Cluster: "test", Job: testJob, Round: r.Number, Attempt: r.Attempt,
		Node: node, Plan: r.Plan, Model: r.Start()}
}

// update returns an update for a round, with the same delta in every coordinate and empty
// evaluations.
func (l *testLeader) update(r *state.Round, weight int64, delta int32) *fedavg.Update {
	shape, err := l.Shape(l.job(), r)
	l.must(err)
	u := &fedavg.Update{Weight: weight, Scalars: make([]int64, shape.Scalars),
		Evaluations: make([]model.Evaluation, shape.Evaluations)}
	for _, n := range shape.Vectors {
		u.Vectors = append(u.Vectors, slices.Repeat([]int32{delta}, n))
	}
	if shape.Tiles != nil {
		values := slices.Repeat([]float32{float32(delta) * 0x1p-21}, shape.Tiles.Len())
		u.Tiles, err = shape.Tiles.Round(0, tiles.Vector{Values: values}, tiles.Rounding{})
		l.must(err)
	}
	return u
}

func (l *testLeader) payload(r *state.Round, node string, u *fedavg.Update) []byte {
	return (&fedavg.Payload{Header: l.header(r, node), Update: *u}).Encode()
}

// seal signs and seals a payload, and returns it as a node's upload.
func (l *testLeader) seal(
	r *state.Round, node string, payload []byte,
) (*fixture.Upload, *choirv1.UploadHeader) {
	envelope, digest, err := seal.SealUpdate(payload, l.nodes[node],
		[]string{l.epochs.Newest().Recipient()})
	l.must(err)
	chunks := slices.Collect(slices.Chunk(envelope, rpc.ChunkBytes))
	return &fixture.Upload{Ctx: l.t.Context(), Chunks: chunks},
		&choirv1.UploadHeader{Key: r.Key(testJob), Update: digest[:], Size: uint64(len(envelope))}
}

// upload hands a payload to the leader as the service does. It does not wait for the batch.
func (l *testLeader) upload(r *state.Round, node string, payload []byte) (*intake.Update, error) {
	stream, h := l.seal(r, node, payload)
	u, err := l.Ingest(stream, l.Replica.State(), attempt.Of(h.Key), node, h)
	if err != nil {
		err = l.Reject(attempt.Of(h.Key), node, err)
	}
	synctest.Wait()
	return u, err
}

// send uploads the same update for each of the given nodes. It waits until their batch is committed
// and the leader has reacted.
func (l *testLeader) send(r *state.Round, nodes string, u *fedavg.Update) {
	l.t.Helper()
	for _, node := range strings.Fields(nodes) {
		_, err := l.upload(r, node, l.payload(r, node, u))
		l.must(err)
	}
	l.pass(batchIdleDelay)
}

// answer is like send, with an arbitrary update for the open attempt.
func (l *testLeader) answer(nodes string) {
	l.t.Helper()
	r := l.job().Active()
	l.send(r, nodes, l.update(r, 1, 1000))
}

// closedWith checks that an attempt was closed with the sum of the given updates.
func (l *testLeader) closedWith(r *state.Round, updates ...*fedavg.Update) *state.Round {
	l.t.Helper()
	shape, err := l.Shape(l.job(), r)
	l.must(err)
	want := fedavg.NewSum(shape)
	for _, u := range updates {
		l.must(want.Add(u))
	}
	r = l.Latest(testJob, r)
	if r.Phase != state.PhaseClosed || r.Sum != want.Digest() {
		l.t.Fatalf("round %d is %s %s with %d updates, want it closed with the sum of %d", r.Number,
			r.Phase, r.Reason, r.Count, len(updates))
	}
	return r
}
