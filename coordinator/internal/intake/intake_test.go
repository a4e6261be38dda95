package intake

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"
	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// testIntake receives updates of the nodes a and b for one round.
type testIntake struct {
	*Intake
	t        *testing.T
	round    Round
	epoch    *seal.EpochKey
	keys     map[string]ed25519.PrivateKey
	queue    Slots
	received []uint64 // values passed to Progress
	reserved int64
}

func (in *testIntake) NoteReceived(_ string, p *choirv1.Progress) {
	in.received = append(in.received, p.Done)
}

func (in *testIntake) NoteWait(string, *choirv1.Progress) {}

func withIntake(t *testing.T, test func(*testing.T, *testIntake)) {
	synctest.Test(t, func(t *testing.T) {
		in := &testIntake{t: t, keys: map[string]ed25519.PrivateKey{}, queue: make(Slots, 1)}
		in.round = Round{
			State: &state.State{Cluster: "test", Nodes: map[string]state.Node{}}, Job: "job",
			Round: &state.Round{Number: 2, Attempt: 1, Plan: state.Digest{1}, Model: state.Digest{2}},
			Adder: updatecodec.Plain(fedavg.Shape{Vectors: []int{3}, WeightCap: 10}),
		}
		for _, node := range []string{"a", "b"} {
			public, key, err := ed25519.GenerateKey(rand.Reader)
			in.must(err)
			in.keys[node], in.round.State.Nodes[node] = key, state.Node{Key: public}
		}
		var err error
		in.epoch, err = seal.NewEpochKey(1)
		in.must(err)
		in.Intake, err = Open(Config{
			Dir: t.TempDir(), Gate: &disk.Gate{}, MaxBytes: 1 << 20, MaxVerifying: 1, Progress: in,
			Keys: func() []*seal.EpochKey { return []*seal.EpochKey{in.epoch} },
			Reserve: func(_ string, bytes int64) (func(), error) {
				in.reserved += bytes
				return func() { in.reserved -= bytes }, nil
			},
			CountBytes: func(int) {},
		})
		in.must(err)
		test(t, in)
	})
}

func (in *testIntake) must(err error) {
	in.t.Helper()
	if err != nil {
		in.t.Fatal(err)
	}
}

// payload returns a valid payload of a node for the round.
func (in *testIntake) payload(node string) *fedavg.Payload {
	return &fedavg.Payload{
		Header: fedavg.Header{Cluster: "test", Job: "job", Round: 2, Attempt: 1, Node: node,
			Plan: state.Digest{1}, Model: state.Digest{2}},
		Update: fedavg.Update{Weight: 4, Vectors: [][]int32{{1, -2, 3}}},
	}
}

// seal returns an envelope and the header of a resumable upload.
func (in *testIntake) seal(signer string, payload []byte) ([]byte, *choirv1.UploadHeader) {
	envelope, digest, err := seal.SealUpdate(payload, in.keys[signer], []string{in.epoch.Recipient()})
	in.must(err)
	whole := sha256.Sum256(envelope)
	return envelope, &choirv1.UploadHeader{Key: in.round.Round.Key("job"), Update: digest[:],
		Size: uint64(len(envelope)), Envelope: whole[:], Resume: true}
}

func (in *testIntake) send(
	node string, h *choirv1.UploadHeader, chunks ...[]byte,
) (*Update, error) {
	stream := &fixture.Upload{Ctx: in.t.Context(), Chunks: chunks}
	return in.Receive(stream, h, node, in.round, in.queue)
}

func (in *testIntake) files() []string {
	paths, _ := filepath.Glob(filepath.Join(in.cfg.Dir, "*"))
	return paths
}

// holdsNothing checks that all files, slots, memory and reservations have been released.
func (in *testIntake) holdsNothing() {
	in.t.Helper()
	slots := len(in.queue) + len(in.verifying)
	if len(in.files()) > 0 || slots > 0 || in.budget.used != 0 || in.reserved != 0 {
		in.t.Errorf("it holds files %v, %d slots, %d bytes of memory and %d reserved bytes", in.files(),
			slots, in.budget.used, in.reserved)
	}
}

func readAll(u *Update) (payload []byte, err error) {
	err = u.ReadPayload(func(r io.Reader, _ int64) (err error) {
		payload, err = io.ReadAll(r)
		return err
	})
	return payload, err
}

// A payload can be read again from memory or, if it did not fit in memory, from its envelope.
func TestUpdateCanBeReadUntilItIsReleased(t *testing.T) {
	for _, memory := range []int64{maxPlaintextBytes, 0} {
		withIntake(t, func(t *testing.T, in *testIntake) {
			in.SetMemory(memory)
			payload := in.payload("a").Encode()
			envelope, h := in.seal("a", payload)
			u, err := in.send("a", h, envelope[:100], envelope[100:])
			in.must(err)
			if u.Weight != 4 || u.Digest != state.Digest(h.Update) || (u.Plain != nil) != (memory > 0) {
				t.Errorf("with %d bytes of memory: %+v", memory, u)
			}
			if want := []uint64{100, h.Size}; !slices.Equal(in.received, want) {
				t.Errorf("progress %v, want %v", in.received, want)
			}
			in.Drop(attempt.Of(h.Key), "a")
			if got, err := readAll(u); err != nil || !bytes.Equal(got, payload) {
				t.Errorf("the payload has %d bytes: %v", len(got), err)
			}
			var got bytes.Buffer
			if err := u.WriteEnvelope(&got); err != nil || !bytes.Equal(got.Bytes(), envelope) {
				t.Errorf("the envelope has %d bytes: %v", got.Len(), err)
			}
			u.Release()
			in.holdsNothing()
		})
	}
}

func TestWrongUpdatesAreRefused(t *testing.T) {
	type payload = fedavg.Payload
	type header = choirv1.UploadHeader
	for name, c := range map[string]struct {
		reason   string
		signer   string // defaults to "a"
		payload  func(*payload)
		envelope func(*header, []byte)
	}{
		"another federation": {reason: audit.ReasonReplay, payload: func(p *payload) { p.Cluster = "x" }},
		"another job":        {reason: audit.ReasonReplay, payload: func(p *payload) { p.Job = "x" }},
		"another round":      {reason: audit.ReasonReplay, payload: func(p *payload) { p.Round-- }},
		"another attempt":    {reason: audit.ReasonReplay, payload: func(p *payload) { p.Attempt++ }},
		"another plan":       {reason: audit.ReasonReplay, payload: func(p *payload) { p.Plan[0]++ }},
		"another model":      {reason: audit.ReasonReplay, payload: func(p *payload) { p.Model[0]++ }},
		"too heavy":          {reason: audit.ReasonShape, payload: func(p *payload) { p.Weight = 11 }},
		"too short": {reason: audit.ReasonShape,
			payload: func(p *payload) { p.Vectors[0] = p.Vectors[0][:2] }},
		"another key":  {reason: audit.ReasonSignature, signer: "b"},
		"not enrolled": {reason: audit.ReasonSignature, payload: func(p *payload) { p.Node = "x" }},
		"another node's": {reason: audit.ReasonSignature, signer: "b",
			payload: func(p *payload) { p.Node = "b" }},
		"damaged": {reason: audit.ReasonDecrypt,
			envelope: func(_ *header, e []byte) { e[len(e)-1] ^= 1 }},
		"another digest": {reason: audit.ReasonEncoding,
			envelope: func(h *header, _ []byte) { h.Update[0] ^= 1 }},
		"a short digest": {reason: audit.ReasonEncoding,
			envelope: func(h *header, _ []byte) { h.Envelope = h.Envelope[1:] }},
		"longer than announced": {reason: audit.ReasonEncoding,
			envelope: func(h *header, _ []byte) { h.Size-- }},
		"empty": {reason: audit.ReasonShape, envelope: func(h *header, _ []byte) { h.Size = 0 }},
		"too large for the round": {reason: audit.ReasonShape,
			envelope: func(h *header, _ []byte) { h.Size = 1 << 19 }},
	} {
		t.Run(name, func(t *testing.T) {
			withIntake(t, func(t *testing.T, in *testIntake) {
				p := in.payload("a")
				if c.payload != nil {
					c.payload(p)
				}
				envelope, h := in.seal(cmp.Or(c.signer, "a"), p.Encode())
				if c.envelope != nil {
					c.envelope(h, envelope)
				}
				_, err := in.send("a", h, envelope)
				if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Reason != c.reason {
					t.Errorf("%#v, want a refusal for %s", err, c.reason)
				}
				in.holdsNothing()
			})
		})
	}
}

// Neither an interrupted upload nor resumed parts that do not match count as the node's fault.
func TestCutUploadResumes(t *testing.T) {
	withIntake(t, func(t *testing.T, in *testIntake) {
		envelope, h := in.seal("a", in.payload("a").Encode())
		resumeAfter := func(head []byte) (*Update, error) {
			if _, err := in.send("a", h, head); status.Code(err) != codes.DataLoss {
				t.Fatalf("an upload that is cut: %v", err)
			}
			stream := &fixture.Upload{Ctx: t.Context(), Chunks: [][]byte{envelope[len(head):]}}
			u, err := in.Receive(stream, h, "a", in.round, in.queue)
			if offset := stream.Replies[0].GetOffset(); offset != uint64(len(head)) {
				t.Errorf("it resumes at %d, want %d", offset, len(head))
			}
			return u, err
		}
		h.Envelope = bytes.Repeat([]byte{7}, 32) // the node chooses the identifier
		for at := range len(envelope) - 1 {
			head := slices.Clone(envelope[:len(envelope)-1])
			head[at] ^= 1
			if _, err := resumeAfter(head); status.Code(err) != codes.DataLoss {
				t.Fatalf("byte %d is damaged: %v", at, err)
			}
			in.holdsNothing()
		}
		_, err := resumeAfter(envelope[:100])
		in.must(err)
	})
}

func TestUpdateWaitsForASlot(t *testing.T) {
	withIntake(t, func(t *testing.T, in *testIntake) {
		envelope, h := in.seal("a", in.payload("a").Encode())
		first, err := in.send("a", h, envelope)
		in.must(err)
		envelope, h = in.seal("b", in.payload("b").Encode())
		began := time.Now()
		time.AfterFunc(time.Minute, first.Release)
		if _, err := in.send("b", h, envelope); err != nil || time.Since(began) != time.Minute {
			t.Errorf("verified after %v: %v", time.Since(began), err)
		}
	})
}

// If the spool file is replaced, even by another valid envelope, it must not be accepted as the
// update that was verified.
func TestChangedSpoolIsTheDisksFault(t *testing.T) {
	withIntake(t, func(t *testing.T, in *testIntake) {
		in.SetMemory(0)
		p := in.payload("a")
		envelope, h := in.seal("a", p.Encode())
		u, err := in.send("a", h, envelope)
		in.must(err)
		p.Weight++
		other, _ := in.seal("a", p.Encode())
		damaged := slices.Clone(envelope)
		damaged[len(damaged)-20] ^= 1
		for _, content := range [][]byte{other, envelope[:100], damaged} {
			in.must(os.WriteFile(in.files()[0], content, 0o600))
			_, err := readAll(u)
			if _, ok := errors.AsType[*SpoolError](err); !ok {
				t.Errorf("a file of %d bytes: %v", len(content), err)
			}
			if _, ok := errors.AsType[*SpoolError](u.WriteEnvelope(io.Discard)); !ok {
				t.Errorf("a file of %d bytes was copied", len(content))
			}
		}
	})
}

func TestOpenEmptiesTheSpool(t *testing.T) {
	withIntake(t, func(t *testing.T, in *testIntake) {
		in.must(os.WriteFile(filepath.Join(in.cfg.Dir, "left"), []byte("by a crash"), 0o600))
		_, err := Open(in.cfg)
		in.must(err)
		in.holdsNothing()
	})
}
