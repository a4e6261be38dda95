package intake

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// chunkTimeout is the maximum time between two chunks of an upload. A chunk of the maximum size
	// takes this long at 35 kbit/s.
	chunkTimeout         = time.Minute
	queuedNoticeInterval = 3 * time.Second // how often a node is notified that its update is queued
)

// upload is the gRPC stream on which a node sends one update.
type upload struct {
	intake *Intake
	stream choirv1.Nodes_UploadServer
	header *choirv1.UploadHeader
	node   string
	room   int64 // see spool.begin
}

// take receives a node's encrypted update (its envelope) and writes it to temporary storage. It
// then waits for a free slot in `queue`, and verifies the envelope. The queue limits how many
// verified updates the coordinator keeps at once.
func (u *upload) take(
	queue Slots, verify func(*spooledEnvelope) (*Update, error),
) (*Update, error) {
	ctx, stop := context.WithCancelCause(u.stream.Context())
	defer stop(nil)
	from := sender{attempt.Of(u.header.Key), u.node}
	w, err := u.intake.spool.begin(from, u.header, u.room, stop)
	if errors.Is(err, errQuotaFull) {
		u.intake.cfg.Progress.NoteWait(u.node, u.progress(0))
	}
	if err != nil {
		return nil, err
	}
	resumed := w.offset > 0
	if err = u.receive(ctx, w); err == nil {
		err = u.acquireSlot(ctx, queue)
	}
	if err != nil {
		_, refused := errors.AsType[*RefusedError](err)
		_, diskFailed := errors.AsType[*fs.PathError](err)
		w.end(!refused && !diskFailed)
		return nil, err
	}
	verified, err := u.open(ctx, w, resumed, verify)
	w.end(err == nil || ctx.Err() != nil)
	if err != nil {
		<-queue
		return nil, err
	}
	verified.queue = queue
	return verified, nil
}

func (u *upload) progress(done int64) *choirv1.Progress {
	return &choirv1.Progress{Key: u.header.Key, Stage: choirv1.Stage_STAGE_UPLOADING,
		Done: uint64(done), Total: u.header.Size}
}

// receive reads the remaining chunks of the upload and writes them to temporary storage through w.
// It acknowledges each chunk to the node.
func (u *upload) receive(ctx context.Context, w *spoolWriter) error {
	if u.header.Resume {
		offset := &choirv1.UploadReply_Offset{Offset: uint64(w.offset)}
		if err := u.stream.Send(&choirv1.UploadReply{Body: offset}); err != nil {
			return err
		}
	}
	in := newTimedUpload(u.stream, int64(u.header.Size)-w.offset, chunkTimeout)
	for size := int64(u.header.Size); w.offset < size; {
		m, err := in.next(ctx)
		if errors.Is(err, io.EOF) {
			return status.Errorf(codes.DataLoss, "upload ended after %d of %d bytes", w.offset, size)
		}
		if err != nil {
			return err
		}
		chunk := m.GetChunk()
		if len(chunk) == 0 || len(chunk) > rpc.ChunkBytes || w.offset+int64(len(chunk)) > size {
			return refuse(audit.ReasonEncoding, "invalid chunk of %d bytes at offset %d of %d", len(chunk),
				w.offset, size)
		}
		if err := w.write(chunk); err != nil {
			return err
		}
		u.intake.cfg.Progress.NoteReceived(u.node, u.progress(w.offset))
		ack := &choirv1.UploadReply_Acknowledged{Acknowledged: uint64(w.offset)}
		if err := u.stream.Send(&choirv1.UploadReply{Body: ack}); err != nil {
			return err
		}
	}
	return nil
}

// acquireSlot blocks until it has acquired the semaphore p. In the meantime, it periodically
// notifies the node that its update is still queued. It sends a notice only if this coordinator has
// verified other updates since the previous notice. If the coordinator is stuck, the node therefore
// gets no notices and switches to another coordinator.
func (u *upload) acquireSlot(ctx context.Context, p Slots) error {
	tick := time.NewTicker(queuedNoticeInterval)
	defer tick.Stop()
	for before := u.intake.verifiedCount.Load(); ; {
		select {
		case p <- struct{}{}:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
		now := u.intake.verifiedCount.Load()
		if now == before {
			continue
		}
		before = now
		u.intake.cfg.Progress.NoteWait(u.node, u.progress(int64(u.header.Size)))
		wait := &choirv1.UploadReply{Body: &choirv1.UploadReply_Wait{Wait: true}}
		if err := u.stream.Send(wait); err != nil {
			return err
		}
	}
}

// open verifies a fully received envelope. Only a limited number of verifications run at once, so
// it may have to wait first. The returned update holds a reference to the stored envelope.
func (u *upload) open(
	ctx context.Context, w *spoolWriter, resumed bool, verify func(*spooledEnvelope) (*Update, error),
) (verified *Update, err error) {
	if err := u.acquireSlot(ctx, u.intake.verifying); err != nil {
		return nil, err
	}
	defer func() { <-u.intake.verifying; u.intake.verifiedCount.Add(1) }()
	envelope, err := w.hold()
	if err != nil {
		return nil, err
	}
	if verified, err = verify(envelope); err != nil {
		envelope.release()
	}
	// The stored part of a resumed upload may be damaged, which is not the node's fault. A damaged
	// header looks like a wrong recipient, so that too is rejected only after a complete resend.
	refused, ok := errors.AsType[*RefusedError](err)
	if resumed && ok && refused.Reason == audit.ReasonDecrypt {
		return nil, status.Error(codes.DataLoss,
			"upload: the resumed upload cannot be decrypted; send the update again")
	}
	return verified, err
}

// timedUpload reads an upload with a timeout on each message, so that a stalled upload fails.
type timedUpload struct {
	messages chan received
	timeout  time.Duration
}

type received struct {
	m   *choirv1.UploadRequest
	err error
}

// newTimedUpload starts a goroutine that reads the given number of bytes from stream, one chunk
// ahead of the caller. The goroutine exits after the last byte, or when the RPC handler returns and
// the stream ends.
func newTimedUpload(
	stream choirv1.Nodes_UploadServer, bytes int64, within time.Duration,
) *timedUpload {
	p := &timedUpload{messages: make(chan received), timeout: within}
	go func() {
		// Two buffers are used in turn. A chunk's buffer is reused once the caller has taken the
		// next chunk.
		var last, spare []byte
		for bytes > 0 {
			m := &choirv1.UploadRequest{Body: &choirv1.UploadRequest_Chunk{Chunk: spare[:0]}}
			err := stream.RecvMsg(m)
			last, spare = m.GetChunk(), last
			bytes -= int64(len(last))
			select {
			case p.messages <- received{m, err}:
			case <-stream.Context().Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	return p
}

// next returns the next message, which is valid only until the following call.
func (p *timedUpload) next(ctx context.Context) (*choirv1.UploadRequest, error) {
	timer := time.NewTimer(p.timeout)
	defer timer.Stop()
	select {
	case r := <-p.messages:
		return r.m, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-timer.C:
		return nil, status.Errorf(codes.DeadlineExceeded,
			"upload: no data arrived for %v; send the update again",
			p.timeout)
	}
}
