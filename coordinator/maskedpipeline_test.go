package coordinator

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// keysAhead returns a keys message for a future attempt, prepared during this session's attempt.
func (s *maskedSession) keysAhead(attempt *choirv1.RoundKey) []byte {
	node, err := secagg.NewNode(secagg.Config{Key: s.cred.Key, Ahead: true, Weight: 2,
		Work: jobspec.PreparedKeysDigest(s.task, attempt), Job: secagg.Terms{HideAmong: 2, Colluders: 1}},
		testseed.Reader(s.f.t, s.name))
	if err != nil {
		panic(err)
	}
	return node.Keys()
}

// sendAhead sends a message for the next attempt without waiting for the leader's next request.
func (s *maskedSession) sendAhead(
	ctx context.Context, step choirv1.Step, msg []byte,
) (reply *choirv1.ExchangeReply, err error) {
	err = s.call(ctx, func(c *grpc.ClientConn) error {
		reply, err = choirv1.NewMaskingClient(c).Exchange(ctx, &choirv1.ExchangeRequest{
			Key: s.task.Key, Step: step, Message: msg, Ahead: true, WaitMs: 100})
		return err
	})
	return reply, err
}

// Keys are accepted in advance only if there is a next attempt and they are signed for it. Prepared
// groups expire after a long pause.
func TestMaskedKeysAheadAreCheckedAndExpire(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		var first sync.Map
		for _, n := range f.nodes {
			n.before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
				key := s.task.Key
				if step != inputStep {
					return nil
				}
				good := s.keysAhead(&choirv1.RoundKey{Job: "job", Round: key.Round + 1, Attempt: 1})
				if key.Round != 1 { // the statistics round and the last round prepare nothing
					if reply, err := s.sendAhead(f.end, keysStep, good); !reply.GetOver() ||
						s.task.Next != nil {
						t.Errorf("round %d prepares %v: %v, %v", key.Round, s.task.Next, reply, err)
					}
					return nil
				}
				flipped := bytes.Clone(good)
				flipped[40] ^= 1
				for _, bad := range [][]byte{flipped, good[1:], nil, s.otherKeys(t, 2), s.keysAhead(key)} {
					_, err := s.sendAhead(f.end, keysStep, bad)
					if status.Code(err) != codes.InvalidArgument {
						t.Errorf("%d bytes ahead: %v", len(bad), err)
					}
				}
				for _, step := range []choirv1.Step{inputStep, confirmStep, unmaskStep} {
					if _, err := s.sendAhead(f.end, step, good); status.Code(err) != codes.InvalidArgument {
						t.Errorf("%v ahead: %v", step, err)
					}
				}
				first.Store(s.name, s)
				_, _ = f.operators().ControlJob(f.ctx(),
					&choirv1.ControlJobRequest{Name: "job", Action: state.ActionPause})
				_, err := s.sendAhead(f.end, keysStep, good)
				return err
			}
		}
		f.begin(maskedJob(t, 2, logistic))
		j := f.until("round 1", func(j *state.Job) bool { return j.Closed(1) != nil })
		if j.Closed(1).Masks.Ahead.IsZero() {
			t.Fatal("round 1 has prepared nothing")
		}
		s, _ := first.Load("n00")
		shares := &choirv1.ExchangeRequest{Key: s.(*maskedSession).task.Key, Step: sharesStep,
			Message: []byte{1}, Ahead: true}
		client := choirv1.NewMaskingClient(f.connect("c1", f.nodes[0].cred))
		for _, over := range []bool{false, true} {
			if reply, err := client.Exchange(f.ctx(), shares); err != nil || reply.Over != over {
				t.Errorf("shares ahead: %v, %v; want over: %v", reply, err, over)
			}
			time.Sleep(3 * time.Minute)
		}
		if _, err := f.operators().ControlJob(f.ctx(),
			&choirv1.ControlJobRequest{Name: "job", Action: state.ActionResume}); err != nil {
			t.Fatal(err)
		}
		f.sums(f.finished(), 2, f.nodes)
	})
}
