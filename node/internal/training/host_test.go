package training

import (
	"context"
	"errors"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/node/internal/storetest"
	choirv1 "choir.example/proto/choir/v1"
)

// fakeHost is a host with one training slot.
type fakeHost struct {
	x, y   []float32
	absent string
	out    int                            // number of slots in use
	lie    func(own *fedavg.Update) error // corrupts an update; nil for honest nodes
}

func (l *fakeHost) Take(context.Context) (*Slot, error) {
	l.out++
	return &Slot{X: l.x, Y: l.y}, nil
}

func (l *fakeHost) Computed(
	_ *choirv1.Task, u *fedavg.Update, err error,
) (lie func(context.Context) (*fedavg.Update, error)) {
	if err != nil || l.lie == nil {
		return nil
	}
	own := u.Clone()
	return func(context.Context) (*fedavg.Update, error) { return own, l.lie(own) }
}

func (l *fakeHost) Run(compute func()) { compute() }
func (l *fakeHost) Return()            { l.out-- }

// With a host, a node trains on the host's examples for the number of epochs that the host
// specifies. Without a host, it has no tensors.
func TestTestbedDecidesTraining(t *testing.T) {
	t.Parallel()
	algorithm, err := jobspec.Encode(&fedavg.Settings{Architecture: model.Architecture{Name: "mlp",
		Hidden: []int{3}}})
	if err != nil {
		t.Fatal(err)
	}
	job := &choirv1.JobSpec{
		Name: "job", Algorithm: algorithm, Examples: &choirv1.Examples{Input: []uint32{2}, Outputs: 3},
		WeightCap: 100, Publish: jobspec.PublishNone,
	}
	a, err := jobspec.Algorithm(job)
	if err != nil {
		t.Fatal(err)
	}
	global := a.Network.Initial(1)
	body, err := model.EncodeNetwork(a.Network, global)
	if err != nil {
		t.Fatal(err)
	}
	host := &fakeHost{x: []float32{0, 1, 1, 0, 1, 1}, y: []float32{0, 1, 2}}
	b := &testTrainer{t: t, models: map[string][]byte{"id": body}}
	b.Trainer = &Trainer{Tables: storetest.Tables(t, t.TempDir()), Name: "node-01", Host: host,
		Tensors:  func(string, uint64) (int, string) { return 2, host.absent },
		Examples: usualPool(),
		Fetch: func(_ context.Context, id []byte, _ *jobspec.Job) ([]byte, error) {
			return b.models[string(id)], nil
		}}
	task := &choirv1.Task{Key: b.task(nil).Key, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Job: job,
		Seed: 42, Model: []byte("id")}
	got := b.do(task)
	client, err := fedavg.NewClient(a)
	if err != nil {
		t.Fatal(err)
	}
	want, err := client.Update(t.Context(),
		fedavg.Work{Global: global, X: host.x, Y: host.y, Epochs: 2, Seed: NodeSeed(task, "node-01")})
	if err != nil {
		t.Fatal(err)
	}
	want.Evaluations = make([]model.Evaluation, 1)
	want.Cut = fedavg.Cut{Updates: 1}
	if bytesOf(got) != bytesOf(want) {
		t.Error("another update than of the host's examples")
	}
	host.lie = func(own *fedavg.Update) error {
		own.Vectors[0][0] = 7
		if host.out != 0 {
			return errors.New("who waits for others keeps their place")
		}
		return nil
	}
	if got, err := b.work(t.Context(), task); err != nil || got.Vectors[0][0] != 7 {
		t.Errorf("a liar sends %v, %v, want its lie", got, err)
	}
	host.absent = "it sleeps"
	if _, err := b.work(t.Context(), task); err == nil || err.Error() != "it sleeps" {
		t.Errorf("%v", err)
	}
	if host.out != 0 {
		t.Errorf("%d places were not given back", host.out)
	}
	b.Host, b.Tensors = nil, nil
	if _, err := b.work(t.Context(), task); err == nil ||
		!strings.Contains(err.Error(), "trains on raw tensors, but this node has only table rows") {
		t.Errorf("%v", err)
	}
}
