package training

import (
	"context"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// An epoch has 10 steps: 40 examples in batches of 4. Each step takes a second here, and the job
// wants 5 epochs, which is 50 seconds. Training may use four fifths of the remaining time.
func TestSlowNodeDoesLess(t *testing.T) {
	t.Parallel()
	for _, strategy := range []fedavg.StrategySettings{{Name: "fedprox", Mu: .1}, {Name: "fednova"},
		{Name: "fedavg"}} {
		algorithm, err := jobspec.Encode(&fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
			Local:        fedavg.LocalSettings{Epochs: 5, Batch: 4}, Strategy: strategy,
		})
		if err != nil {
			t.Fatal(err)
		}
		b, now, steps, slow := newTestTrainer(t, "node-01", 40, 0), time.Now(), 0, time.Duration(0)
		b.EpochClock = func() time.Time { return now }
		b.Pause = func() { now = now.Add(time.Second); steps++ }
		fetch := b.Fetch
		b.Fetch = func(ctx context.Context, id []byte, job *jobspec.Job) ([]byte, error) {
			now = now.Add(slow)
			return fetch(ctx, id, job)
		}
		for _, c := range []struct {
			left, fetching time.Duration
			epochs         int
		}{
			{time.Second, 0, 5}, // the time per epoch is not known yet
			{0, 0, 5},           // the remaining time is unknown
			{63 * time.Second, 0, 5},
			{62 * time.Second, 0, 4},
			{62 * time.Second, 20 * time.Second, 3},
			{time.Second, 0, 1},
			{time.Second, 10 * time.Second, 1},
			{time.Hour, 0, 5},
		} {
			steps, slow = 0, c.fetching
			b.do(b.task(func(t *choirv1.Task) {
				t.RemainingMs = uint64(c.left.Milliseconds())
				t.Job = &choirv1.JobSpec{Name: "job", Model: "toy", Schema: nodetest.Schema(b.t).Encode(),
					WeightCap: 100, Algorithm: algorithm}
			}))
			want := c.epochs
			if strategy.Name == "fedavg" {
				want = 5
			}
			if steps != 10*want {
				t.Errorf("%s with %v left: %d steps, want %d epochs", strategy.Name, c.left, steps, want)
			}
		}
	}
}

// The node remembers a limited number of jobs.
func TestEpochTimesAreBounded(t *testing.T) {
	t.Parallel()
	p := epochTimes{now: time.Now, epochs: 1}
	for i := range 10 * maxEpochTimes {
		p.end(string(rune('a' + i)))
	}
	if len(p.byJob) > maxEpochTimes {
		t.Errorf("%d jobs", len(p.byJob))
	}
}
