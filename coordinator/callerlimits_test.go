package coordinator

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// begin opens an upload, announces its size and leaves it unfinished. It waits until the
// coordinator has started to receive the upload or has rejected it.
func (n *testNode) begin(
	coordinator string, t *choirv1.Task, size uint64,
) (choirv1.Nodes_UploadClient, error) {
	n.f.t.Helper()
	stream, err := n.at(coordinator).Upload(n.f.ctx())
	if err != nil {
		return nil, err
	}
	h := &choirv1.UploadHeader{Key: t.Key, Update: make([]byte, 32), Size: size}
	for _, r := range []*choirv1.UploadRequest{
		{Body: &choirv1.UploadRequest_Header{Header: h}},
		{Body: &choirv1.UploadRequest_Chunk{Chunk: []byte{1}}},
	} {
		if err := stream.Send(r); err != nil && !errors.Is(err, io.EOF) {
			// EOF means that the upload was rejected; Recv returns the reason.
			return nil, err
		}
	}
	_, err = stream.Recv() // returns the chunk's acknowledgement or the header's rejection
	return stream, err
}

// A node may have two uploads in progress, whose total size must not exceed the maximum update
// size. A node that reaches these limits does not affect other nodes.
func TestLimitsOfUploads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 100 << 10
		f := startFederation(t, 1, func(c *Config, _ *Deps) { c.MaxUpdate = limit })
		nodes := f.enrol("a", "b")
		f.submit(testJob(t, 1))
		tasks := f.tasks(nodes)
		if _, err := nodes[0].begin("c1", tasks[0], 60<<10); err != nil {
			t.Fatal(err)
		}
		_, err := nodes[0].begin("c1", tasks[0], 60<<10)
		if status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), "is already uploading") {
			t.Errorf("120 of 100 KiB: %v", err)
		}
		if _, err := nodes[0].begin("c1", tasks[0], 30<<10); err != nil {
			t.Errorf("90 of 100 KiB: %v", err)
		}
		if _, err := nodes[0].begin("c1", tasks[0], 1<<10); status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), "concurrent calls") {
			t.Errorf("a third upload: %v", err)
		}
		if _, err := nodes[1].begin("c1", tasks[1], 60<<10); err != nil {
			t.Errorf("another node: %v", err)
		}
		if _, err := nodes[1].begin("c1", tasks[1], limit+1); status.Code(err) != codes.InvalidArgument {
			t.Errorf("more than an update may have: %v", err)
		}
	})
}

// The number of other concurrent calls per identity is limited too.
func TestLimitOfCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		client := f.enrol("a")[0].at("c1")
		answers := make(chan error, maxCallsPerCaller+8)
		var asking sync.WaitGroup
		for range cap(answers) {
			asking.Go(func() { // each call blocks until the round is known, or for two seconds
				_, err := client.GetOutcome(f.ctx(),
					&choirv1.OutcomeRequest{Key: &choirv1.RoundKey{Job: "none"}, Update: make([]byte, 32)})
				answers <- err
			})
		}
		asking.Wait()
		close(answers)
		count := map[codes.Code]int{}
		for err := range answers {
			count[status.Code(err)]++
		}
		if count[codes.ResourceExhausted] != 8 || count[codes.NotFound] != maxCallsPerCaller {
			t.Errorf("answers %v, want 8 refused and %d held", count, maxCallsPerCaller)
		}
	})
}

// An enrolment waits while another one of the same name is in progress, and is abandoned if its
// caller cancels it. Other nodes at the same address do not wait. Callers without a certificate
// share a limited number of concurrent calls, which does not affect callers with one.
func TestEnrolmentWaitsItsTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		m := f.member("c1")
		key, err := seal.NewKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		request := enrolment(f.token(time.Hour), "a", key)
		client := choirv1.NewEnrolmentClient(f.connect("c1", nil))
		leave, err := m.limits.lockEnrolment(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		f.enrol("b")
		answers := make(chan error, maxAnonymousCalls)
		ctx, cancel := context.WithCancel(f.ctx())
		var busy []choirv1.EnrolmentClient // One connection has too few streams.
		for range 8 {
			busy = append(busy, choirv1.NewEnrolmentClient(f.connect("c1", nil)))
		}
		for i := range maxAnonymousCalls {
			go func() {
				_, err := busy[i%len(busy)].Enrol(ctx, request)
				answers <- err
			}()
		}
		waiting := func() int {
			m.limits.mu.Lock()
			defer m.limits.mu.Unlock()
			return m.limits.lockUsers["a"] - 1
		}
		f.eventually("all wait for their turn", func() bool { return waiting() == maxAnonymousCalls })
		if _, err := client.Renew(f.ctx(),
			&choirv1.RenewRequest{}); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("one call more: %v", err)
		}
		operators := choirv1.NewOperatorsClient(f.connect("c1", f.operator))
		if _, err := operators.GetStatus(f.ctx(), &choirv1.StatusRequest{}); err != nil {
			t.Errorf("an operator: %v", err)
		}
		if m.replica.State().Nodes["a"].Key != nil {
			t.Error("it is enrolled out of turn")
		}
		cancel()
		for range maxAnonymousCalls {
			<-answers
		}
		f.eventually("those who are gone wait no more", func() bool { return waiting() == 0 })
		leave()
		if _, err := client.Enrol(f.ctx(), request); err != nil {
			t.Errorf("in turn: %v", err)
		}
		f.wait("c1", "enrolled", func(s *state.State) bool { return s.Nodes["a"].Key != nil })
	})
}
