package node

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A node is ready only while coordinators respond to its polls: it is not ready before the first
// response or while all of them fail, and becomes ready when one recovers. A revoked node detects
// its revocation from the coordinators' rejections, reports it once, and then polls rarely.
func TestReadyWhileCoordinatorsAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		var down, revoked atomic.Bool
		var calls atomic.Int64
		s := &fedtest.Service{
			OnPoll: func(ctx context.Context, r *choirv1.PollRequest) (*choirv1.PollReply, error) {
				calls.Add(1)
				if down.Load() {
					return nil, status.Error(codes.Unavailable, "away")
				}
				return fedtest.Hold(ctx, r)
			},
			OnEnded: func(r *choirv1.MembershipRequest) bool {
				id, err := seal.VerifyChain(r.Chain, p.Root.Certificate(), time.Now())
				if err != nil || !seal.VerifyMembership(id.Key, r.Chain[0], r.Signature) {
					t.Errorf("who asks? %v", err)
				}
				return revoked.Load()
			},
		}
		p.Coordinator("c1", s)
		p.Coordinator("c2", s)
		n := p.node(t.TempDir(), nil, "c1", "c2")
		wants := func(what, text string) {
			t.Helper()
			synctest.Wait()
			err := n.ready()
			if text == "" && err != nil || text != "" &&
				(err == nil || !strings.Contains(err.Error(), text)) {
				t.Errorf("%s: %v, want %q", what, err, text)
			}
		}
		wants("before it runs", "no coordinator has responded yet")
		defer started(t, n)()
		wants("polling", "")
		down.Store(true)
		wants("during a poll", "")
		time.Sleep(n.cfg.Poll + time.Second)
		wants("all are away", "no coordinator responds: ")
		down.Store(false)
		time.Sleep(2 * transport.MaxInitialBackoff)
		wants("one is back", "")
		down.Store(true)
		revoked.Store(true)
		time.Sleep(n.cfg.Poll + transport.MembershipRetry)
		wants("revoked", "under a different name with an empty directory and a new token")
		if !errors.Is(n.ready(), seal.ErrRevoked) ||
			p.Log.Count("level=ERROR", "can no longer participate") != 1 {
			t.Errorf("said: %v", p.Log.Count("level=ERROR"))
		}
		before := calls.Load()
		time.Sleep(10 * transport.ExcludedPollInterval)
		if made := calls.Load() - before; made > 22 || p.Log.Count("level=ERROR") != 1 {
			t.Errorf("a revoked node called %d times in ten minutes", made)
		}
	})
}
