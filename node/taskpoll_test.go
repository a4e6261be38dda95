package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

func TestWhichRepliesEndAnUpload(t *testing.T) {
	t.Parallel()
	task := &choirv1.Task{Key: &choirv1.RoundKey{Job: "other", Round: 2}}
	for name, c := range map[string]struct {
		reply      *choirv1.PollReply
		over, next bool
	}{
		"the next task":    {&choirv1.PollReply{TakesOnward: true, Task: task}, true, true},
		"the attempt ends": {&choirv1.PollReply{Over: true}, true, false},
		"no news":          {&choirv1.PollReply{ComeBackMs: 30_000}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				p.Coordinator("c1", &fedtest.Service{
					OnPoll: func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error) {
						return c.reply, nil
					}})
				l := &taskPoller{node: p.node(t.TempDir(), nil, "c1"),
					key: &choirv1.RoundKey{Job: "job", Round: 1}}
				// expires between two polls
				uploading, done := context.WithTimeout(t.Context(), 75*time.Second)
				defer done()
				next, over := l.pollForNextTask(t.Context(), t.Context(), uploading, &choirv1.PollRequest{})
				if over != c.over || (next != nil) != c.next {
					t.Errorf("over is %v, with the next poll %v", over, next)
				}
			})
		})
	}
}
