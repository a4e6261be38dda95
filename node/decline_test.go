package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/reasons"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// If a node declines a task, its next poll reports the reason, once, without revealing anything
// about its data.
func TestDeclineIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		cred := p.Certify("coordinator", "c1")
		empty, few, broken := p.StatisticsTask(cred, "c1"), p.StatisticsTask(cred, "c1"),
			p.StatisticsTask(cred, "c1")
		few.Key.Round, few.Job.MinimumExamples = 4, 6
		broken.Key.Round, broken.Kind, broken.Model = 5, choirv1.RoundKind_ROUND_KIND_TRAIN,
			make([]byte, 32)
		tasks := []*choirv1.Task{empty, few, broken}
		var mu sync.Mutex // guards the variables below
		var n *Node
		// Reasons are stored by round, because the next poll repeats the declines of a poll that a
		// data change interrupted.
		told := map[uint64]string{}
		changed := false
		s := &fedtest.Service{OnPoll: func(ctx context.Context,
			r *choirv1.PollRequest) (*choirv1.PollReply,
			error) {
			mu.Lock()
			defer mu.Unlock() // a node has only one poll in progress at a time
			for _, d := range r.Declined {
				told[d.Key.Round] = d.Reason
			}
			if r.Done != nil && !changed {
				changed = true
				if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
					t.Error(err)
				}
				storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
			}
			for _, task := range tasks {
				if task.Key.Round > r.Done.GetRound() {
					return &choirv1.PollReply{Task: task}, nil
				}
			}
			return fedtest.Hold(ctx, r)
		}}
		p.Serve("c1", cred, p.Root, s)
		mu.Lock()
		n = p.node(t.TempDir(), nil, "c1")
		mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), 2*transport.FetchTimeout)
		defer cancel()
		if err := n.Run(ctx); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		want := []string{"the node has no data", "the node has fewer than 6 training examples",
			defaultReason}
		if len(told) != len(want) {
			t.Fatalf("told %v, want %q", told, want)
		}
		for i, reason := range want {
			if got := told[uint64(3+i)]; got != reason {
				t.Errorf("told %q, want %q", got, reason)
			}
		}
		status, err := n.Status()
		if err != nil || len(status.Declined) != 3 ||
			!strings.Contains(status.Declined[1].Reason, "this node has 5") {
			t.Errorf("the owner reads %+v, %v", status.Declined, err)
		}
		n.worker.Decline(ctx, training.NewTask(few), errors.New("it stops"))
		if len(n.pollRequest(nil).Declined) > 0 {
			t.Error("a node that stops declines")
		}
	})
}

// A node declines a model that is too large without fetching it. The sizes are reported to both the
// node owner and the coordinators.
func TestLargeModelIsDeclined(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		cred := p.Certify("coordinator", "c1")
		task := p.StatisticsTask(cred, "c1")
		task.Kind, task.Model = choirv1.RoundKind_ROUND_KIND_TRAIN, make([]byte, 32)
		fedtest.WithSettings(func(s *fedavg.Settings) { s.Architecture.Hidden = []int{2000, 2000} })(task)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		told := make(chan string, 1)
		p.Serve("c1", cred, p.Root, &fedtest.Service{
			OnPoll: func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
				if r.Done == nil {
					return &choirv1.PollReply{Task: task}, nil
				}
				if len(r.Declined) > 0 && len(r.Unfit) > 0 && len(told) == 0 {
					told <- r.Unfit[0].Reason // the job's status shows this reason for the node
				}
				return fedtest.Hold(ctx, r)
			},
			OnBlob: func(*choirv1.BlobRequest, choirv1.Nodes_GetBlobServer) error {
				t.Error("the node fetches the model")
				return nil
			}})
		n := p.node(t.TempDir(), func(cfg *Config, _ *Deps) { cfg.Memory = "48MiB" }, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		if err := n.Run(ctx); err != nil || len(told) == 0 {
			t.Fatalf("nothing is told; %v", err)
		}
		if got := <-told; !strings.HasSuffix(got,
			"memory: it needs about 100MiB, but the node has 48MiB") {
			t.Errorf("told %q", got)
		}
		if status, err := n.Status(); err != nil || len(status.Declined) != 1 ||
			!strings.Contains(status.Declined[0].Reason, "set memory: 100MiB") {
			t.Errorf("the owner reads %+v, %v", status.Declined, err)
		}
	})
}

// A model file with frozen tensors may be much larger than the job suggests. The first chunk
// reveals its size.
func TestLargeFileIsDeclined(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Serve("c1", p.Certify("coordinator", "c1"), p.Root, &fedtest.Service{
			OnBlob: func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
				return stream.Send(&choirv1.BlobChunk{Total: 100 << 20, Data: []byte{1}})
			}})
		n := p.node(t.TempDir(), func(cfg *Config, _ *Deps) { cfg.Memory = "48MiB" }, "c1")
		_, err := n.trainer.Fetch(t.Context(), make([]byte, 32), nil)
		why, _ := errors.AsType[*refusal.Error](err)
		if why == nil {
			t.Fatalf("%v is no refusal", err)
		}
		if got := why.Public.String(); !strings.HasSuffix(got, "323MiB, but the node has 48MiB") {
			t.Errorf("%q: %v", got, err)
		}
	})
}

var (
	defaultReason = reasons.New(reasons.TaskFailed).Sentence()
	stoppedReason = reasons.New(reasons.Stopped).Sentence()
)
