package intake

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/presence"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A stalled upload releases its slot.
func TestStalledUploadFreesItsPlace(t *testing.T) {
	t.Parallel()
	messages := make(chan received)
	p := &timedUpload{messages: messages, timeout: time.Millisecond}
	if _, err := p.next(t.Context()); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a stalled upload: %v", err)
	}
	go func() { messages <- received{err: io.EOF} }()
	p.timeout = time.Minute
	if _, err := p.next(t.Context()); err != io.EOF {
		t.Errorf("an upload that ends: %v", err)
	}
}

// replies is a stream that counts the replies sent on it.
type replies struct {
	choirv1.Nodes_UploadServer
	waits int
}

func (r *replies) Send(m *choirv1.UploadReply) error {
	if m.GetWait() {
		r.waits++
	}
	return nil
}

// The sender of a queued update receives "wait" replies while the queue advances, but not while it
// is stuck.
func TestQueuedUpdateIsToldToWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &Intake{cfg: Config{Progress: presence.New(presence.Config{Now: time.Now})}}
		stream := &replies{}
		u := &upload{intake: in, stream: stream, header: &choirv1.UploadHeader{}}
		full := make(Slots)
		go func() {
			for range 3 {
				time.Sleep(queuedNoticeInterval - time.Millisecond)
				in.verifiedCount.Add(1)
			}
			time.Sleep(time.Minute)
			<-full
		}()
		if err := u.acquireSlot(t.Context(), full); err != nil || stream.waits != 3 {
			t.Errorf("%d times, %v", stream.waits, err)
		}
	})
}
