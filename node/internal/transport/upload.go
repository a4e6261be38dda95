package transport

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/platform/memory"
	"choir.example/node/internal/partial"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// If one of these timeouts expires, the upload switches to another coordinator. These are the
// timeouts for a fast connection.
const (
	AckTimeout = 2 * time.Second // time allowed for the acknowledgement of a chunk
	// WaitTimeout is the time allowed for a receipt or refusal once the last chunk is acknowledged.
	// It restarts whenever the coordinator asks the node to keep waiting.
	WaitTimeout = 10 * time.Second
)

// fastUploadRate is the speed, in bytes per second, above which an upload is not saved to disk.
// Repeating it after a restart then takes about as long as saving it to flash storage would.
const fastUploadRate = 20 << 20

// Names of an upload's files in the task's transfer directory.
const (
	envelopeFile = "envelope"
	// holderFile records the digests of a saved upload and the address of the coordinator that has
	// received part of it, so that the upload can resume there after a restart.
	holderFile = "holder"
)

// Upload is the state of the upload of an encrypted update. Set the exported fields and then call
// Seal.
//
// An interrupted upload resumes at the coordinator that has already received part of it. This works
// only if the node sends exactly the same ciphertext, so the upload is identified by the
// ciphertext's digest.
type Upload struct {
	Key      *choirv1.RoundKey
	Update   [32]byte // digest of the payload; Seal sets it
	To       []string // recipients to which the update is encrypted
	Disk     partial.Dir
	Progress func(done, total uint64)

	envelope []byte
	digest   [32]byte // digest of the envelope
	route    route
	began    time.Time
	// sent is true once sending has started, so that a coordinator may already have part of the
	// envelope.
	sent  bool
	acked map[string]uint64 // acknowledged bytes, by coordinator address
	// saved is the coordinator address that was saved to disk with the envelope. It is empty if the
	// upload has not been saved.
	saved string
	// wentBack is true if the upload has returned to the coordinator that received its first part,
	// and has made no progress since. See errGoBack.
	wentBack bool
}

// Seal signs and encrypts the payload into an envelope. If the node started to send the same
// payload before a restart, it reuses the saved envelope.
func (u *Upload) Seal(payload []byte, key ed25519.PrivateKey) (err error) {
	u.began, u.acked = time.Now(), map[string]uint64{}
	if saved := u.Disk.Read(holderFile); saved != nil {
		u.Update, u.envelope = seal.UpdateDigest(payload), u.Disk.Read(envelopeFile)
		u.digest = u.envelopeDigest()
		if holder, same := strings.CutPrefix(string(saved), u.fingerprint()); same {
			u.route.first, u.saved, u.sent = holder, holder, true
			return nil
		}
	}
	u.envelope, u.Update, err = seal.SealUpdate(payload, key, u.To)
	u.digest = u.envelopeDigest()
	return err
}

// envelopeDigest returns the digest that tells this ciphertext from all others. Its length and a
// sample are enough for that, because each encryption has a new key. Damage elsewhere is detected by
// authenticated encryption, both on this node's disk and at the coordinator.
func (u *Upload) envelopeDigest() [32]byte {
	const stride, sample = 64 << 10, 256
	h := sha256.New()
	fmt.Fprintln(h, len(u.envelope))
	for part := range slices.Chunk(u.envelope, stride) {
		h.Write(part[:min(len(part), sample)])
	}
	return [32]byte(h.Sum(nil))
}

func (u *Upload) fingerprint() string { return fmt.Sprintf("%x %x %q ", u.Update, u.digest, u.To) }

// acknowledged records how many bytes of the upload a coordinator has received. If the upload is
// slow, it also saves the upload to disk, so that it can resume after a restart.
func (u *Upload) acknowledged(address string, bytes uint64) {
	size := uint64(len(u.envelope))
	u.Progress(bytes, size)
	u.route.first, u.wentBack = address, false
	if bytes > u.acked[address] {
		u.acked[address], u.route.advanced = bytes, true
	}
	slow := persistAfter + time.Duration(size)*time.Second/fastUploadRate
	if u.saved == address || size-bytes < tlsRecord || time.Since(u.began) < slow {
		return
	}
	if u.saved == "" {
		u.Disk.Write(envelopeFile, 0, u.envelope)
	}
	u.Disk.Write(holderFile, 0, []byte(u.fingerprint()+address))
	u.saved = address
}

// send sends the rest of the envelope to one coordinator, and returns the outcome.
func (u *Upload) send(ctx context.Context, l *link) (out *choirv1.Outcome, err error) {
	err = l.call(ctx, AckTimeout, forever, func(ctx context.Context, w *watchdog) error {
		stream, err := l.Upload(ctx)
		if err != nil {
			return err
		}
		s := &uploadStream{Upload: u, stream: stream, watchdog: w, size: uint64(len(u.envelope)),
			window: l.client.path.takeWindow(), signer: l.signer.Load()}
		out, err = s.run()
		if r := out.GetReceipt(); r != nil {
			l.signer.Store(s.signer.complete(r))
			l.client.path.saveWindow(&s.window)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("upload: %w", err)
	}
	return out, nil
}

// uploadStream is a single attempt to send an upload to one coordinator.
type uploadStream struct {
	*Upload
	stream   choirv1.Nodes_UploadClient
	watchdog *watchdog
	window   window
	signer   *signer

	size, next, arrived uint64 // bytes in the envelope, bytes sent and bytes acknowledged
}

// run sends the envelope in chunks, limiting the unacknowledged bytes to the congestion window. It
// returns the coordinator's receipt or refusal. It ignores errors from Send, because gRPC reports
// them again in the next Recv.
func (s *uploadStream) run() (*choirv1.Outcome, error) {
	asking := s.sent
	_ = s.stream.Send(&choirv1.UploadRequest{Body: &choirv1.UploadRequest_Header{
		Header: &choirv1.UploadHeader{Key: s.Key, Update: s.Update[:], Size: s.size,
			Envelope: s.digest[:], Resume: asking, Chain: s.signer.digest}}})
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
		s.watchdog.expect(AckTimeout, "timed out waiting for the coordinator to acknowledge the update")
	} else {
		s.watchdog.expect(WaitTimeout, "timed out waiting for the coordinator to accept or reject "+
			"the update")
	}
}

// resumeAt continues the upload from the offset that the coordinator reports.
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

// advance handles a coordinator's acknowledgement that it has received the given total number of
// bytes of the upload.
func (s *uploadStream) advance(arrived uint64) error {
	if arrived > s.next {
		return fmt.Errorf("the coordinator acknowledged %d bytes, but only %d were sent", arrived, s.next)
	}
	l := s.watchdog.link
	if arrived > s.arrived {
		s.window.acknowledged(arrived-s.arrived, &l.client.path)
		s.arrived = arrived
		s.acknowledged(l.address, arrived)
		s.expect()
	}
	return nil
}

// fill sends chunks until the unacknowledged bytes reach the congestion window or the whole
// envelope has been sent.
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

// Close releases the buffer of the encrypted update for reuse. This is safe because gRPC copies
// each chunk that it sends, and keeps no reference to the buffer.
func (u *Upload) Close() {
	memory.Reuse(u.envelope)
	u.envelope = nil
}

// Size returns the size of the encrypted envelope in bytes.
func (u *Upload) Size() int { return len(u.envelope) }

// UploadFiles returns the names of an upload's files in its directory.
func UploadFiles() []string { return []string{envelopeFile, holderFile} }
