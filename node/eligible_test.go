package node

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Outside its training hours a node reports this in its polls and declines tasks. Within those
// hours it accepts tasks.
func TestNodeKeepsItsHours(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		s := fedtest.NewPublisher().Service()
		p.Coordinator("c1", s)
		var mu sync.Mutex
		rested, worked := map[int]bool{}, map[int]bool{}
		s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
			mu.Lock()
			defer mu.Unlock()
			if r.Leaving {
				return &choirv1.PollReply{}, nil
			}
			hour := time.Now().Local().Hour()
			rested[hour], worked[hour] = rested[hour] || r.Resting, worked[hour] || !r.Resting
			return &choirv1.PollReply{ComeBackMs: 30_000}, nil
		}
		n := p.node(t.TempDir(), func(c *Config, _ *Deps) { c.Hours = "22-6" }, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		if err := n.Run(ctx); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		for hour := range 24 {
			in := hour >= 22 || hour < 6
			if worked[hour] != in || rested[hour] == in {
				t.Errorf("%d o'clock: it worked %v, rested %v", hour, worked[hour], rested[hour])
			}
		}
		time.Sleep(time.Until(time.Date(2000, 1, 3, 12, 0, 0, 0, time.Local)))
		task := p.StatisticsTask(p.Certify("coordinator", "c1"), "c1")
		if n.worker.Do(t.Context(), task, nil) ||
			p.Log.Count("outside this node's training hours (22-6)") != 1 {
			t.Errorf("it has not declined a task at noon:\n%s", p.Log)
		}
	})
}

// A node declines a job that does not match its data, and its status shows why.
func TestDeclinesAreVisible(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	cred := p.Coordinator("c1", fedtest.NewPublisher().Service())
	n := p.node(t.TempDir(), nil, "c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
	task := p.StatisticsTask(cred, "c1")
	task.Job.MinimumExamples = 6
	for i := range worker.MaxDeclined + 5 {
		task.Key.Attempt = uint32(i)
		if n.worker.Do(t.Context(), task, nil) {
			t.Fatal("the task was done")
		}
	}
	s, err := n.Status()
	if err != nil || len(s.Declined) != worker.MaxDeclined {
		t.Fatalf("%d declined, %v", len(s.Declined), err)
	}
	last := s.Declined[worker.MaxDeclined-1]
	if last.Attempt != worker.MaxDeclined+4 || last.Job != "job" ||
		last.Reason != "job job needs at least 6 training examples, but this node has 5" ||
		len(s.Sent) != 0 {
		t.Errorf("declined %+v, sent %v", last, s.Sent)
	}
	task.Job.MinimumExamples = 5
	if err := n.trainer.Work(t.Context(), training.NewTask(task),
		func(*fedavg.Update, updatecodec.Encoding) error { return nil }); err != nil {
		t.Errorf("with enough examples: %v", err)
	}
}

// With several jobs, the node does one task at a time. It reports its last finished round of every
// job to each coordinator, so that it gets no task twice.
func TestJobsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		s := fedtest.NewPublisher().Service()
		cred := p.Coordinator("c1", s)
		var mu, books sync.Mutex
		uploads, finished := map[string]int{}, []*choirv1.RoundKey{}
		s.OnPoll = func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
			books.Lock()
			finished = r.Finished
			books.Unlock()
			for _, job := range []string{"a", "b", "c"} {
				done := false
				for _, k := range r.Finished {
					done = done || k.Job == job
				}
				if !done {
					task := p.StatisticsTask(cred, "c1")
					task.Key.Job, task.Job.Name = job, job
					return &choirv1.PollReply{Task: task}, nil
				}
			}
			return fedtest.Hold(ctx, r)
		}
		s.OnUpload = func(stream choirv1.Nodes_UploadServer) error {
			if !mu.TryLock() {
				t.Error("two uploads at once")
			}
			defer mu.Unlock()
			h, _, err := fedtest.Drain(stream)
			if err != nil {
				return err
			}
			books.Lock()
			uploads[h.Key.Job]++
			books.Unlock()
			time.Sleep(time.Second)
			receipt := fedtest.ReceiptFor(fedtest.Header("node-01"), [32]byte(h.Update))
			receipt.Job = h.Key.Job
			return stream.Send(fedtest.OutcomeReply(fedtest.SignedReceipt(cred, "c1", receipt)))
		}
		n := p.node(t.TempDir(), nil, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err := n.Run(ctx); err != nil {
			t.Fatal(err)
		}
		books.Lock()
		defer books.Unlock()
		if len(uploads) != 3 || uploads["a"]+uploads["b"]+uploads["c"] != 3 || len(finished) != 3 {
			t.Errorf("uploads %v, finished %v", uploads, finished)
		}
	})
}

func TestStatusSaysWhenRowsAreCut(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	p.Coordinator("c1", fedtest.NewPublisher().Service())
	n := p.node(t.TempDir(), func(c *Config, _ *Deps) { c.Memory, c.RoundRows = "64MiB", 3 }, "c1")
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
	const want = "rounds use only the newest 3 of the 5 training rows of toy; " +
		"the limit is set by round_rows in the node's configuration"
	s, err := n.Status()
	if err != nil || s.Memory != 64<<20 || len(s.Cuts) != 1 || s.Cuts[0] != want {
		t.Errorf("%+v, %v", s, err)
	}
}
