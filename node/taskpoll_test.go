package node

import (
	"context"
	"testing"
	"testing/synctest"

	"choir.example/node/internal/fedtest"
	choirv1 "choir.example/proto/choir/v1"
)

// The poll that is sent during an upload may reach an older coordinator, which offers tasks at any
// time. A task of another job from that coordinator must not end the upload.
func TestWhichTasksEndAnUpload(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job                     string
		nextPollCtx, over, next bool
	}{
		"after a counted update":         {"other", true, true, true},
		"older coordinator, another job": {"other", false, false, false},
		"older coordinator, next round":  {"job", false, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				reply := &choirv1.PollReply{TakesOnward: c.nextPollCtx,
					Task: &choirv1.Task{Key: &choirv1.RoundKey{Job: c.job, Round: 2}}}
				p.Coordinator("c1", &fedtest.Service{
					OnPoll: func(context.Context, *choirv1.PollRequest) (*choirv1.PollReply, error) {
						return reply, nil
					}})
				l := &taskPoller{node: p.node(t.TempDir(), nil, "c1"),
					key: &choirv1.RoundKey{Job: "job", Round: 1}}
				// expires between two polls
				uploading, done := context.WithTimeout(t.Context(), l.node.cfg.Poll*5/2)
				defer done()
				next, over := l.pollForNextTask(t.Context(), t.Context(), uploading, &choirv1.PollRequest{})
				if over != c.over || (next != nil) != c.next {
					t.Errorf("over is %v, with the next poll %v", over, next)
				}
			})
		})
	}
}
