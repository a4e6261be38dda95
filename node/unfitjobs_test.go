package node

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// started runs a node until the returned function is called.
func started(t *testing.T, n *Node) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// A node reports that its data do not suit a job until the data change. Then it polls again
// immediately.
func TestUnfitUntilTheDataChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, heard := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		cred := p.Certify("coordinator", "c1")
		task := p.StatisticsTask(cred, "c1")
		task.Job.MinimumExamples = 6
		p.Serve("c1", cred, p.Root, heard.Service(task))
		n := p.node(t.TempDir(), nil, "c1")
		defer started(t, n)()
		says := func(when, want string) {
			t.Helper()
			synctest.Wait()
			got := ""
			for _, u := range heard.Last().Unfit {
				got += u.Job + ": " + u.Reason
			}
			if got != want {
				t.Errorf("%s it says %q, want %q", when, got, want)
			}
		}
		time.Sleep(time.Second)
		says("without data", "job: the node has no data")
		time.Sleep(3 * n.cfg.Poll)
		says("a minute later", "job: the node has no data")
		if last := heard.Last(); len(last.Declined) > 0 {
			t.Errorf("the task is declined again: %v", last.Declined)
		}

		before := len(heard.All())
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		says("with a schema", "job: the node has fewer than 6 training examples")
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(6))
		says("with rows", "")
		if polled := len(heard.All()) - before; polled != 2 {
			t.Errorf("two changes made %d polls", polled)
		}
		if _, err := n.Store().Delete(n.Store().List()[0].ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * n.cfg.Poll)
		says("as long as nobody asks for a task", "")
	})
}

// A data change that leaves the reasons unchanged does not interrupt a poll. The number of reported
// jobs is limited.
func TestUnfitIsQuietAndBounded(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, heard := newTestFederation(t, "test"), &fedtest.PollRecorder{}
		cred := p.Certify("coordinator", "c1")
		var tasks []*choirv1.Task
		for i := range worker.MaxUnfit + 6 {
			task := p.StatisticsTask(cred, "c1")
			task.Job.Name = fmt.Sprint("job-", i)
			task.Key.Job, task.Job.MinimumExamples = task.Job.Name, 1000
			tasks = append(tasks, task)
		}
		p.Serve("c1", cred, p.Root, heard.Service(tasks...))
		n := p.node(t.TempDir(), nil, "c1")
		if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		defer started(t, n)()
		time.Sleep(time.Second)
		last := heard.Last()
		if len(last.Unfit) != worker.MaxUnfit ||
			last.Unfit[worker.MaxUnfit-1].Job != fmt.Sprint("job-", worker.MaxUnfit+5) {
			t.Errorf("it speaks of %d jobs", len(last.Unfit))
		}
		before := len(heard.All())
		storetest.Import(t, n.Store(), store.Train, nodetest.CSV(5))
		synctest.Wait()
		if len(heard.All()) != before {
			t.Error("it polls again with the same reasons")
		}
	})
}
