package node

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Timeouts on a fast line, after which an upload moves to another coordinator.
const (
	ackTimeout  = 2 * time.Second  // for the acknowledgement of a chunk
	waitTimeout = 10 * time.Second // for the outcome after the last chunk, or after "wait"
)

// Files of an upload among a task's partials.
const (
	envelopeFile = "envelope"
	holderFile   = "holder" // says what the envelope is, and which coordinator has its beginning
)

// upload is a sealed update on its way. It resumes at the coordinator that has its beginning. Only
// the same ciphertext resumes, identified by its digest.
type upload struct {
	key      *choirv1.RoundKey
	update   [32]byte // digest of the payload
	to       []string // recipients
	resumes  bool     // the coordinators can resume
	disk     partials
	progress func(done, total uint64)

	envelope []byte
	digest   [32]byte // of the envelope
	route    route
	began    time.Time
	sent     bool              // some coordinator may have a part
	most     map[string]uint64 // by address: bytes that it has acknowledged
	saved    string            // the holder on disk; empty: the envelope is not there
	wentBack bool              // since the last progress
}

// seal makes the envelope, or takes the one that an earlier process began to send.
func (u *upload) seal(payload []byte, key ed25519.PrivateKey) (err error) {
	u.began, u.most = time.Now(), map[string]uint64{}
	if saved := u.disk.read(holderFile); saved != nil {
		u.update, u.envelope = seal.UpdateDigest(payload), u.disk.read(envelopeFile)
		u.digest = sha256.Sum256(u.envelope)
		if holder, same := strings.CutPrefix(string(saved), u.identity()); same {
			u.route.first, u.saved, u.sent = holder, holder, true
			return nil
		}
	}
	u.envelope, u.update, err = seal.SealUpdate(payload, key, u.to)
	u.digest = sha256.Sum256(u.envelope)
	return err
}

func (u *upload) identity() string { return fmt.Sprintf("%x %x %q ", u.update, u.digest, u.to) }

// acknowledged records how much a coordinator has.
func (u *upload) acknowledged(address string, bytes uint64) {
	size := uint64(len(u.envelope))
	u.progress(bytes, size)
	if !u.resumes {
		return
	}
	u.route.first, u.wentBack = address, false
	if bytes > u.most[address] {
		u.most[address], u.route.advanced = bytes, true
	}
	if u.saved == address || size-bytes < tlsRecord || time.Since(u.began) < keepAfter {
		return
	}
	if u.saved == "" {
		u.disk.write(envelopeFile, 0, u.envelope)
	}
	u.disk.write(holderFile, 0, []byte(u.identity()+address))
	u.saved = address
}

// send sends the rest of the envelope to one coordinator, and returns the outcome.
func (u *upload) send(ctx context.Context, l *link) (out *choirv1.Outcome, err error) {
	err = l.call(ctx, ackTimeout, always, func(ctx context.Context, w *watchdog) error {
		stream, err := l.Upload(ctx)
		if err != nil {
			return err
		}
		s := &uploadStream{upload: u, stream: stream, watchdog: w, size: uint64(len(u.envelope))}
		out, err = s.run()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("upload: %w", err)
	}
	return out, nil
}

// uploadStream is one try of an upload.
type uploadStream struct {
	*upload
	stream   choirv1.Nodes_UploadClient
	watchdog *watchdog
	window   window

	size, next, arrived uint64 // bytes: of the envelope, sent, acknowledged
}

// run sends chunks as their acknowledgements allow. Errors of sending appear when the stream is read.
func (s *uploadStream) run() (*choirv1.Outcome, error) {
	asking := s.sent && s.resumes
	_ = s.stream.Send(&choirv1.UploadRequest{Body: &choirv1.UploadRequest_Header{
		Header: &choirv1.UploadHeader{Key: s.key, Update: s.update[:], Size: s.size,
			Envelope: s.digest[:], Resume: asking}}})
	s.sent = true
	for s.expect(); ; {
		if !asking {
			s.fill()
		}
		m, err := s.stream.Recv()
		switch body := m.GetBody().(type) {
		case *choirv1.UploadReply_Outcome:
			return body.Outcome, nil
		case *choirv1.UploadReply_Offset:
			asking, err = false, s.resumeAt(body.Offset, asking)
		case *choirv1.UploadReply_Acknowledged:
			err = s.advance(body.Acknowledged)
		case *choirv1.UploadReply_Wait:
			s.expect()
		}
		if err != nil {
			return nil, err
		}
	}
}

func (s *uploadStream) expect() {
	if s.arrived < s.size {
		s.watchdog.expect(ackTimeout, "the coordinator does not acknowledge the update")
	} else {
		s.watchdog.expect(waitTimeout, "the coordinator does not decide about the update")
	}
}

// resumeAt goes on where the coordinator says.
func (s *uploadStream) resumeAt(offset uint64, asked bool) error {
	if !asked || offset > s.size {
		return fmt.Errorf("unexpected offset %d of %d bytes", offset, s.size)
	}
	if s.saved != "" && s.watchdog.link.address != s.route.first && !s.wentBack {
		s.wentBack = true
		return errGoBack
	}
	s.next, s.arrived = offset, offset
	s.expect()
	return nil
}

// advance takes an acknowledgement.
func (s *uploadStream) advance(arrived uint64) error {
	if arrived > s.next {
		return fmt.Errorf("%d of %d bytes acknowledged", arrived, s.next)
	}
	l := s.watchdog.link
	if arrived > s.arrived {
		s.window.acknowledged(arrived-s.arrived, &l.client.line)
		s.arrived = arrived
		s.acknowledged(l.address, arrived)
		s.expect()
	}
	return nil
}

// fill sends what the window allows.
func (s *uploadStream) fill() {
	for window, chunk := s.window.size(); s.next < s.size && s.next-s.arrived < window; {
		end := min(s.next+chunk, s.size)
		body := &choirv1.UploadRequest_Chunk{Chunk: s.envelope[s.next:end]}
		if s.stream.Send(&choirv1.UploadRequest{Body: body}) != nil {
			return
		}
		s.next = end
		if end == s.size {
			_ = s.stream.CloseSend()
		}
	}
}

const (
	firstWindow = 8 << 10 // bytes; a second at 64 kbit/s
	lastWindow  = 1 << 20 // what a coordinator lets a stream have under way
	leastChunk  = 4 << 10
	queueTime   = 200 * time.Millisecond // that an upload may add to the line's round trip
)

// window bounds the unacknowledged bytes of an upload by what the line has carried lately. So it
// doubles with each round trip until the line is full, and then keeps the queue short: for polls, for
// the shop's other traffic, and for what a cut loses.
type window struct {
	began     time.Time
	roundTrip time.Duration // until the first acknowledgement
	recent    []ack
	bytes     uint64 // of recent
	all       uint64
}

type ack struct {
	at    time.Time
	bytes uint64
}

// size returns the window and the size of a chunk, in bytes.
func (w *window) size() (window, chunk uint64) {
	if w.began.IsZero() {
		w.began = time.Now()
	}
	window = min(firstWindow+w.bytes, lastWindow)
	return window, max(window/8, leastChunk)
}

// acknowledged records that more bytes have arrived, and tells the line what that shows of it.
func (w *window) acknowledged(bytes uint64, l *line) {
	now := time.Now()
	if w.all == 0 {
		w.roundTrip = now.Sub(w.began)
		l.noteRoundTrip(w.roundTrip)
	}
	w.recent, w.bytes, w.all = append(w.recent, ack{now, bytes}), w.bytes+bytes, w.all+bytes
	for now.Sub(w.recent[0].at) > 3*w.roundTrip/2+queueTime {
		w.recent, w.bytes = w.recent[1:], w.bytes-w.recent[0].bytes
	}
	if w.all >= firstWindow {
		l.noteUpload(w.all, now.Sub(w.began)-w.roundTrip)
	}
}
