package node

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/canon/blob"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A power cut may leave any part of a file. What is read is a beginning, and the file can go on.
func TestTornPartial(t *testing.T) {
	disk := newTestFederation(t, "test").node(t.TempDir(), nil, "c1").partialsOf(ofTask)
	disk.write("f", 0, []byte("secret"))
	disk.write("f", 6, []byte("weights"))
	path := filepath.Join(disk.dir, "f")
	file, _ := os.ReadFile(path)
	if len(file) == 0 || bytes.Contains(file, []byte("secret")) {
		t.Fatalf("the file is %q", file)
	}
	for n := range file {
		if err := os.WriteFile(path, append(file[:n:n], ^file[n], 0, 0, 0), 0o600); err != nil {
			t.Fatal(err)
		}
		have := len(disk.read("f"))
		disk.write("f", have, []byte("secretweights")[have:])
		if got := disk.read("f"); string(got) != "secretweights" || have != 0 && have != 6 {
			t.Fatalf("torn at %d: %d bytes, then %q", n, have, got)
		}
	}
}

// After a restart the same ciphertext goes on, unless the update or its recipients differ.
func TestOnlyStoredCiphertextResumes(t *testing.T) {
	p := newTestFederation(t, "test")
	n, payload := p.node(t.TempDir(), nil, "c1"), make([]byte, 100_000)
	_, _, _, _, to := p.delivery("c1")
	_, _, _, _, others := p.delivery("c1")
	sealed := func(payload []byte, to []string) *upload {
		u := &upload{to: to, resumes: true, disk: n.partialsOf(ofTask), progress: func(_, _ uint64) {}}
		if err := u.seal(payload, n.id.key); err != nil {
			t.Fatal(err)
		}
		return u
	}
	first := sealed(payload, to)
	first.began = time.Time{}
	first.acknowledged("c2", 1000)
	if u := sealed(payload, to); !bytes.Equal(u.envelope, first.envelope) || u.route.first != "c2" {
		t.Error("it does not resume")
	}
	if sealed(payload[1:], to).sent || sealed(payload, others).sent {
		t.Error("another upload resumes")
	}
	first.disk.write(envelopeFile, 0, first.envelope[:1000])
	if sealed(payload, to).sent {
		t.Error("a cut envelope resumes")
	}
}

// A wrong beginning from one coordinator does not spoil the download from the next.
func TestDownloadDropsAWrongBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, body := newTestFederation(t, "test"), []byte("0123456789")
		p.coordinator("c1", &service{blob: blobs(10, []byte("xxxx"))})
		var offsets []uint64
		p.coordinator("c2", &service{blob: func(r *choirv1.BlobRequest, s choirv1.Nodes_GetBlobServer) error {
			offsets = append(offsets, r.Offset)
			return s.Send(&choirv1.BlobChunk{Data: body[r.Offset:], Total: 10, Offset: r.Offset})
		}})
		id := blob.ID(body)
		got, err := p.client("c1", "c2").fetch(t.Context(), &download{id: id[:]})
		if !bytes.Equal(got, body) || !slices.Equal(offsets, []uint64{4, 0}) {
			t.Errorf("%q, %v, from offsets %v", got, err, offsets)
		}
	})
}

// A node stays with a coordinator that says to wait, on the same connection.
func TestBusyCoordinatorIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, s, tries := newTestFederation(t, "test"), &service{}, 0
		cred := p.coordinator("c1", s)
		p.coordinator("c2", &service{})
		s.upload = func(stream choirv1.Nodes_UploadServer) error {
			if tries++; tries < 4 {
				return rpc.Wait(10*time.Second, "busy")
			}
			h, _, _ := drain(stream)
			for range 10 {
				time.Sleep(3 * time.Second)
				_ = stream.Send(&choirv1.UploadReply{Body: &choirv1.UploadReply_Wait{Wait: true}})
			}
			return stream.Send(answerWith(signedReceipt(cred, "c1",
				receiptFor(header("node-01"), [32]byte(h.Update)))))
		}
		n, task, h, payload, to := p.delivery("c1", "c2")
		began := time.Now()
		_, err := n.deliver(t.Context(), task, h, payload, to)
		if links := n.client.links; err != nil || tries != 4 || time.Since(began) < 45*time.Second ||
			len(links) != 1 || links["c1"].dials.Load() != 1 {
			t.Errorf("%v after %d tries and %v, with links %v", err, tries, time.Since(began), links)
		}
	})
}

// Nodes that fail together do not come back together, and come back less and less often.
func TestRetriesBackOffWithJitter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, last := newTestFederation(t, "test"), map[time.Duration]bool{}
		for i := range 10 {
			c, began := newClient(p.identity(fmt.Sprint("n", i), "c1"), p.deps()), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			var tries []time.Duration
			_ = c.try(ctx, &route{}, func(context.Context, *link) error {
				tries = append(tries, time.Since(began))
				return status.Error(codes.Unavailable, "away")
			})
			cancel()
			c.close()
			last[tries[10]] = true
			if tries[1] > 2*firstBackoff || len(tries) < 100 || len(tries) > 200 {
				t.Errorf("%d tries in an hour, the second after %v", len(tries), tries[1])
			}
		}
		if len(last) != 10 {
			t.Errorf("tenth tries at %v", last)
		}
	})
}

func TestParseBandwidth(t *testing.T) {
	for text, want := range map[string]float64{"256kbit": 32e3, "2 Mbit/s": 250e3, "1.5MB/s": 1.5e6,
		"64Kbps": 8e3, "256": 0, "1Mb": 0, "-1Mbit": 0, "8kbit": 0, "kbit": 0, "1.2.3kB": 0, "é": 0} {
		if got, err := parseBandwidth(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
