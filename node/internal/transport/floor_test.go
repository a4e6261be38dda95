package transport

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/protocol"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

const upgradeAdvice = "upgrade choir on all coordinators"

// versioned is a coordinator whose protocol version in force can change.
type versioned struct {
	choirv1.UnimplementedHeadsServer
	version atomic.Uint32
}

func (v *versioned) Prove(
	context.Context, *choirv1.ProveHeadRequest,
) (*choirv1.ProveHeadReply, error) {
	return &choirv1.ProveHeadReply{Protocol: v.version.Load()}, nil
}

func ignoreHead(*choirv1.ProveHeadReply) error { return nil }

func TestANodeRefusesCoordinatorsBelowTheFloorUntilTheyAreUpgraded(t *testing.T) {
	for name, replyAt := range map[string]func(version uint32) *choirv1.PollReply{
		"task": func(v uint32) *choirv1.PollReply {
			return &choirv1.PollReply{Task: &choirv1.Task{Protocol: v}}
		},
		"orders": func(v uint32) *choirv1.PollReply {
			return &choirv1.PollReply{Orders: &choirv1.OrderNews{Protocol: v}}
		},
		"idle": func(uint32) *choirv1.PollReply { return &choirv1.PollReply{} },
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestFederation(t, "test")
			old := &versioned{}
			old.version.Store(protocol.Floor - 1)
			p.Coordinator("c1", &fedtest.Service{Heads: old,
				OnPoll: func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error) {
					return replyAt(old.version.Load()), nil
				}})
			c := p.client("c1")
			if name == "idle" {
				err := c.ProveHead(t.Context(), &choirv1.ProveHeadRequest{}, ignoreHead)
				nodetest.WantError(t, err, upgradeAdvice)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, err := c.Poll(ctx, &choirv1.PollRequest{})
			if err == nil || !strings.Contains(p.Log.String(), upgradeAdvice) {
				t.Errorf("%s: %v, with the log %s", name, err, p.Log)
			}
			old.version.Store(protocol.Floor)
			fedtest.Must(c.Poll(t.Context(), &choirv1.PollRequest{}))
		})
	}
}

func TestACoordinatorWithoutConsistencyProofsNeedsAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Coordinator("c1", &fedtest.Service{})
		err := p.client("c1").ProveHead(t.Context(), &choirv1.ProveHeadRequest{}, ignoreHead)
		nodetest.WantError(t, err, upgradeAdvice)
	})
}
