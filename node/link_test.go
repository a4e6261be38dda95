package node

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// After a task, a node checks every second whether the coordinator that it polls is alive, and
// switches within two seconds if it is not. After a while the node stops these checks.
func TestEagerNodeLeavesASilentCoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, one, two := newTestFederation(t, "test"),
			&fedtest.PollRecorder{Later: make(chan *choirv1.Task)}, &fedtest.PollRecorder{}
		var asked atomic.Int64
		cred := p.Certify("coordinator", "c1")
		s := one.Service(p.StatisticsTask(cred, "c1"))
		s.OnEnded = func(r *choirv1.MembershipRequest) bool { asked.Add(1); return false }
		p.Serve("c1", cred, p.Root, s)
		p.Coordinator("c2", two.Service())
		halt := &fedtest.Halt{}
		n := p.node(t.TempDir(), func(_ *Config, d *Deps) { d.Dial = halt.Over(d.Dial, "c1") }, "c1",
			"c2")
		defer started(t, n)()
		time.Sleep(transport.EagerTime + time.Second)
		if got := asked.Load(); got < 25 || got > 30 {
			t.Errorf("it asked %d times in half a minute", got)
		}
		time.Sleep(10 * time.Minute)
		if got := asked.Load(); got > 30 {
			t.Errorf("without work it asked %d times", got)
		}
		again := p.StatisticsTask(cred, "c1")
		again.Key.Attempt = 2
		one.Later <- again
		time.Sleep(5 * time.Second)
		halt.Stopped.Store(true)
		time.Sleep(2 * time.Second)
		if len(two.All()) == 0 {
			t.Error("after two seconds it is still with the coordinator that says nothing")
		}
		// After 30 seconds the node checks whether the first coordinator is back, with a poll that
		// does not wait.
		before, heard := len(two.All()), len(one.All())
		halt.Stopped.Store(false)
		time.Sleep(transport.FailureCooldown + n.cfg.Poll + 2*time.Second)
		if later := one.All()[heard:]; len(later) == 0 || later[0].WaitMs != 0 {
			t.Errorf("it does not look at once whether the one that failed is back: %v", later)
		}
		if len(two.All()) <= before {
			t.Error("it does not come back to the one that answers")
		}
	})
}
