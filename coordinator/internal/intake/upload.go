package intake

import (
	"context"
	"crypto/sha256"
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
	// how long an upload may pause between chunks: the largest takes that long at 35 kbit/s
	chunkTimeout         = time.Minute
	queuedNoticeInterval = 3 * time.Second // how often a node hears that its update waits for its turn
)

// upload is the stream of one update.
type upload struct {
	intake *Intake
	stream choirv1.Nodes_UploadServer
	header *choirv1.UploadHeader
	node   string
}

// take spools the envelope, waits for a slot in the queue and a turn to verify, and verifies it.
func (u *upload) take(
	queue Slots, verify func(*spooledEnvelope) (*Update, error),
) (*Update, error) {
	ctx, stop := context.WithCancelCause(u.stream.Context())
	defer stop(nil)
	w, err := u.intake.spool.begin(sender{attempt.Of(u.header.Key), u.node}, u.header, stop)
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

// receive spools the rest of the envelope, and acknowledges each chunk.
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
			return refuse(audit.ReasonEncoding, "chunk of %d bytes after %d of %d", len(chunk),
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

// acquireSlot takes a slot. Meanwhile it tells the node to wait, but only while the queue moves:
// from a coordinator that is stuck, the node should move on.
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
		if now == before || len(u.header.Envelope) == 0 { // older nodes do not know the reply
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

// open verifies the envelope when its turn has come. The result holds it.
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
	if resumed {
		err = u.checkDigest(envelope)
	}
	if err == nil {
		verified, err = verify(envelope)
	}
	if err != nil {
		envelope.release()
	}
	return verified, err
}

// checkDigest checks an envelope that came in several streams against its announced digest.
func (u *upload) checkDigest(envelope *spooledEnvelope) error {
	digest, err := envelope.digest()
	if err == nil && digest != [sha256.Size]byte(u.header.Envelope) {
		return status.Error(codes.DataLoss, "upload: its parts do not fit together; send again")
	}
	return err
}

// timedUpload is an upload whose next message must arrive in time, so that a stalled one ends.
type timedUpload struct {
	messages chan received
	timeout  time.Duration
}

type received struct {
	m   *choirv1.UploadRequest
	err error
}

// newTimedUpload reads the given number of bytes, one chunk ahead. Its goroutine ends after them,
// or with the stream, when the handler returns.
func newTimedUpload(
	stream choirv1.Nodes_UploadServer, bytes int64, within time.Duration,
) *timedUpload {
	p := &timedUpload{messages: make(chan received), timeout: within}
	go func() {
		var last, spare []byte // the reader is done with a chunk when it takes the next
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

// next returns the next message. It is valid until the next call.
func (p *timedUpload) next(ctx context.Context) (*choirv1.UploadRequest, error) {
	timer := time.NewTimer(p.timeout)
	defer timer.Stop()
	select {
	case r := <-p.messages:
		return r.m, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-timer.C:
		return nil, status.Errorf(codes.DeadlineExceeded, "upload: nothing came for %v; send again",
			p.timeout)
	}
}
