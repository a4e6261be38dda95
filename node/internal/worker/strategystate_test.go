package worker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/sealedfile"
	"choir.example/model"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// stateTest is a node in a job whose strategy keeps state on the nodes.
type stateTest struct {
	*testWorker
	t     *testing.T
	party *testFederation
	dir   string
	job   *choirv1.JobSpec
	model []byte
}

func newStateTest(t *testing.T) *stateTest {
	t.Helper()
	r := &stateTest{t: t, party: newTestFederation(t, "test"), dir: t.TempDir()}
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
		Strategy:     fedavg.StrategySettings{Name: "scaffold"},
	})
	if err != nil {
		t.Fatal(err)
	}
	r.job = &choirv1.JobSpec{Name: "job", Model: "toy", Schema: nodetest.Schema(t).Encode(),
		Algorithm: algorithm, WeightCap: 100}
	r.start()
	if err := r.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, r.Store(), store.Train, nodetest.CSV(20))
	return r
}

// start starts the node, or restarts it.
func (r *stateTest) start() {
	r.t.Helper()
	if r.testWorker != nil {
		if err := r.Close(); err != nil {
			r.t.Fatal(err)
		}
	}
	r.testWorker = r.party.worker(r.dir, outbox.Observer{})
	body, id := nodetest.Encode(r.t, nodetest.Model(r.t, "toy", 1))
	r.model = id[:]
	r.Trainer.Fetch = func(_ context.Context, id []byte, _ *jobspec.Job) ([]byte, error) {
		if !bytes.Equal(id, r.model) {
			return nil, fmt.Errorf("blob %x is nowhere", id)
		}
		return body, nil
	}
}

func (r *stateTest) key(round uint64, attempt uint32) *choirv1.RoundKey {
	return &choirv1.RoundKey{Job: "job", Round: round, Attempt: attempt}
}

// train computes and saves an attempt's update, as a node does before sending it. It also returns
// the vectors as text.
func (r *stateTest) train(round uint64, attempt uint32) (fedavg.Header, []byte, string) {
	r.t.Helper()
	h := fedavg.Header{Cluster: "test", Job: "job", Round: round, Attempt: attempt, Node: "node-01"}
	body, err := r.payload(r.t.Context(), training.NewTask(&choirv1.Task{
		Key: r.key(round, attempt), Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Job: r.job, Seed: 42,
		Model: r.model,
	}), h)
	if err != nil {
		r.t.Fatal(err)
	}
	p, err := fedavg.DecodePayload(body)
	if err != nil {
		r.t.Fatal(err)
	}
	return h, body, fmt.Sprint(p.Vectors)
}

func (r *stateTest) receive(h fedavg.Header, payload []byte) {
	r.t.Helper()
	receipt := fedtest.ReceiptFor(h, seal.UpdateDigest(payload))
	if err := r.Outbox.Record(h, payload, &outbox.Ack{Receipt: &receipt}); err != nil {
		r.t.Fatal(err)
	}
}

func (r *stateTest) end(round uint64, attempt uint32, closed bool) {
	r.t.Helper()
	if err := r.SettleStrategyState([]*choirv1.RoundEnd{{Key: r.key(round, attempt),
		Closed: closed}}); err != nil {
		r.t.Fatal(err)
	}
}

// kept returns the node's committed strategy state for the job, still sealed, and reports whether
// there is also pending state.
func (r *stateTest) kept() (memory string, unsettled bool) {
	r.t.Helper()
	b, err := os.ReadFile(filepath.Join(r.dir, "carry", "6a6f62"))
	if err != nil && !os.IsNotExist(err) {
		r.t.Fatal(err)
	}
	return string(b), len(r.Trainer.StrategyState.UnsettledKeys()) > 0
}

// New strategy state is committed when the round closes with the update counted. A receipt alone is
// not enough, and after an abandoned attempt or a refusal the state is discarded. A restart changes
// nothing.
func TestStrategyStateIsCommittedAtTheClose(t *testing.T) {
	t.Parallel()
	r := newStateTest(t)
	h, payload, first := r.train(1, 1)
	r.receive(h, payload)
	if memory, unsettled := r.kept(); memory != "" || !unsettled {
		t.Fatalf("after the receipt: memory of %d bytes, unsettled %v", len(memory), unsettled)
	}
	r.start()
	if got := r.Trainer.StrategyState.UnsettledKeys(); len(got) != 1 ||
		got[0].String() != r.key(1, 1).String() {
		t.Fatalf("after a restart it is uncertain of %v", got)
	}
	r.end(1, 1, false)
	if memory, unsettled := r.kept(); memory != "" || unsettled {
		t.Fatalf("after an abandoned attempt: memory of %d bytes, unsettled %v", len(memory), unsettled)
	}
	h, payload, again := r.train(1, 2)
	if again != first {
		t.Error("an abandoned attempt changed the next one's update")
	}
	r.receive(h, payload)
	r.end(1, 1, true) // ends an earlier attempt than the one with pending state
	if memory, _ := r.kept(); memory != "" {
		t.Error("the end of an earlier attempt settled a later one")
	}
	r.end(1, 2, true)
	memory, unsettled := r.kept()
	if memory == "" || unsettled {
		t.Fatalf("after the close: memory of %d bytes, unsettled %v", len(memory), unsettled)
	}
	r.start()
	h, payload, second := r.train(2, 1)
	if second == first {
		t.Error("the memory changes nothing")
	}
	refusal := fedtest.RefusalFor(h, seal.UpdateDigest(payload))
	if err := r.Outbox.Record(h, payload, &outbox.Ack{Refusal: &refusal}); err != nil {
		t.Fatal(err)
	}
	if now, unsettled := r.kept(); now != memory || unsettled {
		t.Error("a refused update left something")
	}
	if bytes.Contains([]byte(memory), []byte{0, 0, 0, 0, 0, 0, 0, 0}) {
		t.Error("the memory is not sealed")
	}
}

// A node starts no further update in a job until it learns whether its last update was counted,
// because it might use the wrong state.
func TestNextUpdateWaitsForStrategyState(t *testing.T) {
	t.Parallel()
	r := newStateTest(t)
	h, payload, _ := r.train(1, 1)
	r.end(1, 1, true) // without a receipt
	if memory, unsettled := r.kept(); memory != "" || !unsettled || !r.Outbox.HasUnacked {
		t.Fatalf("without a receipt: memory of %d bytes, unsettled %v, asks %v", len(memory), unsettled,
			r.Outbox.HasUnacked)
	}
	r.Outbox.HasUnacked = false // this test has no coordinator to ask
	_, err := r.payload(t.Context(), training.NewTask(&choirv1.Task{
		Key: r.key(2, 1), Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Job: r.job, Seed: 42, Model: r.model,
	}), fedavg.Header{Cluster: "test", Job: "job", Round: 2, Attempt: 1, Node: "node-01"})
	if err == nil || !strings.Contains(err.Error(),
		"learns whether its update in round 1, attempt 1") {
		t.Fatalf("%v", err)
	}
	r.receive(h, payload)
	r.end(1, 1, true)
	if _, unsettled := r.kept(); unsettled {
		t.Error("settled by nothing")
	}
	r.train(2, 1)
}

func TestDamagedStrategyStateIsReported(t *testing.T) {
	t.Parallel()
	r := newStateTest(t)
	h, payload, _ := r.train(1, 1)
	r.receive(h, payload)
	r.end(1, 1, true)
	path := filepath.Join(r.dir, "carry", "6a6f62")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	nodetest.WriteFile(t, path, b)
	_, err = r.payload(t.Context(), training.NewTask(&choirv1.Task{
		Key: r.key(2, 1), Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Job: r.job, Seed: 42, Model: r.model,
	}), fedavg.Header{Cluster: "test", Job: "job", Round: 2, Attempt: 1, Node: "node-01"})
	notes := sealedfile.Repairs(r.dir)
	if err != nil || len(notes) != 1 || notes[0].File != "carry/6a6f62" {
		t.Errorf("%v, notes %v; want a new start, and a note of it", err, notes)
	}
}

func TestErasureDropsWhatStrategiesKeep(t *testing.T) {
	t.Parallel()
	r := newStateTest(t)
	fedtest.Customers(t, r.Trainer.Tables, 1, 1)
	eraser := &erasure.Eraser{Tables: r.Trainer.Tables, Log: r.Log, Now: time.Now,
		DropState: r.Trainer.StrategyState.DropAll}
	carry := filepath.Join(r.dir, "carry")
	h, payload, _ := r.train(1, 1)
	r.receive(h, payload)
	r.end(1, 1, true)
	h, payload, _ = r.train(2, 1)
	// files for personal tensors and for a private job
	for _, name := range []string{"tensors-6a6f62", "70726976617465"} {
		file := sealedfile.File{Path: filepath.Join(carry, name), Box: fedtest.Box(t, r.dir),
			Label: "carry|" + name}
		if err := file.Write([]byte("private ")); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{"9", "1"} {
		if _, err := eraser.Erase(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if memory, _ := r.kept(); (memory == "") != (id == "1") {
			t.Errorf("after erasing %s the state has %d bytes", id, len(memory))
		}
	}
	if spooled, err := r.Outbox.Spool.Get(h); err != nil || string(spooled) != string(payload) {
		t.Errorf("the update under way has changed: %v", err)
	}
	r.receive(h, payload)
	r.end(2, 1, true)
	if left := nodetest.ReadFiles(t, carry); len(left) != 2 {
		t.Errorf("%d files are left, want those of the private job and the personal tensors", len(left))
	}
	r.train(3, 1)
	if _, unsettled := r.kept(); !unsettled {
		t.Error("a later round keeps no state")
	}
}
