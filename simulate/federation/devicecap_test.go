package federation

import (
	"testing"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// leaveAndEnrol gives an offline device a new name.
func (f *deviceFleet) leaveAndEnrol(p *runningNode) {
	ctx := f.t.Context()
	f.must(p.open())
	f.must(p.n.Leave(ctx, node.Leaving{KeepRows: true}))
	f.must(p.n.Close())
	_, err := node.FinishLeaving(ctx, p.config.Dir)
	f.must(err)
	reply, err := f.Operator().CreateToken(ctx,
		&choirv1.CreateTokenRequest{Role: device.Role, LifetimeMs: 3600_000})
	f.must(err)
	token, err := seal.ParseToken(reply.Token)
	f.must(err)
	f.must(node.Enrol(ctx, p.config, p.deps, token))
}

func TestTheCapOutlivesADevicesName(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		const keys = centralNoise + "rounds: 1\ngoal: 2\nduration: 1m"
		f.installVisitors(4)
		f.submitFile("one", keys) // it needs approval although it precedes the first policy
		var policy audit.Decision
		policy.SetCap(10, 1e-5)
		f.setPolicy(&policy)
		f.connectEach(f.phones)
		time.Sleep(time.Minute)
		if len(logged[*audit.Admitted](f)) > 0 {
			f.t.Fatal("devices were admitted without approval")
		}
		f.approve("one")
		f.until("the first job finishes", time.Minute, f.finished("one"))

		f.disconnectAll()
		for _, p := range f.phones {
			f.leaveAndEnrol(p)
		}
		f.connectEach(f.phones)
		f.submitFile("two", keys)
		f.approve("two")
		time.Sleep(3 * time.Minute)
		for _, p := range f.phones {
			status, err := p.n.Status()
			f.must(err)
			if spent := status.Spent.Epsilon; spent < 7.9 || spent > 8 {
				f.t.Errorf("a device has spent epsilon %v, want 8", spent)
			}
		}
		f.wantAlert("with privacy budget left: 0")
		f.installVisitors(4)
		f.connectEach(f.phones[4:])
		f.until("the second job finishes", 2*time.Minute, f.finished("two"))
	})
}
