package federation

import (
	"bytes"
	"compress/flate"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/planted"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/internal/fixture"
)

// No part of a row leaves its node. One node has rows with a secret text, category and number.
// These values, and the features computed from the number, must not appear on the wire, in any
// process's files, in logs, in what nodes sign, or in what is published. The schema lists the
// category, so the category may appear after decryption. Its absence before decryption shows that
// network traffic and disks are encrypted.
//
// In a masked job, no individual update leaves its node either, not even in a form that
// coordinators can decrypt.
func TestNothingLeaks(t *testing.T) {
	t.Run("plain", func(t *testing.T) { nothingLeaks(t, false) })
	t.Run("masked", func(t *testing.T) {
		tier.Long.Require(t)
		nothingLeaks(t, true)
	})
}

func nothingLeaks(t *testing.T, masked bool) {
	t.Parallel()
	schema, parts := fixture.Parts(t, 3, 0)
	s := planted.NewSecret(t, schema)
	network, wire, log, signed := NewNetwork(), &planted.Recorder{}, &planted.Recorder{},
		&planted.Recorder{}
	network.Capture(wire)
	dir, served := t.TempDir(), make(chan string, 3)
	var f *Federation
	seen := &updates{masked: masked}
	f, err := Start(testseed.Context(t), FederationConfig{
		Dir: dir, Cluster: "test", Coordinators: 3, Schema: schema, Parts: parts, Network: network,
		Serve: true,
		Log:   slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Node: func(name string) node.Observer {
			return node.Observer{
				Sending: func(_ string, _ uint64, _ uint32, payload []byte) {
					_, _ = signed.Write(payload)
					seen.add(&seen.sent, payload)
				},
				Holding: func(_ string, _ uint64, _ uint32, payload []byte) { seen.add(&seen.held, payload) },
				Step: func(_ string, _ uint64, _ uint32, step string) {
					if name == far && step == "confirm" { // the coordinators have all inputs and are waiting
						seen.add(&seen.stored, f.backup(t))
					}
				},
				Released: func(model string, _ uint64, _ string) { served <- model },
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	closed := false
	defer func() {
		if !closed {
			_ = f.Close()
		}
	}()
	table := f.Node("node-02").Store()
	for i, part := range store.Parts() {
		// Use different files, because a repeated import is ignored.
		file := planted.CSV(t, schema, parts[1].Train[5*i:5*i+5], s)
		done, err := table.Import(t.Context(), strings.NewReader(file),
			node.Source{Name: "planted.csv", Part: part})
		if err != nil || done.Added != 5 {
			t.Fatalf("import: %v, %v", done, err)
		}
	}
	spec := PurchaseJob(schema, len(parts), 2, 0)
	spec.StudentRows, spec.StudentEpochs, spec.GateStudentPpm = 500, 2, 1_000_000
	if masked {
		settings, err := jobspec.Settings(spec)
		settings.Privacy.Updates = mechanism.Masked
		if err == nil {
			spec.Algorithm, err = jobspec.Encode(settings)
		}
		spec.Protocol, spec.MinimumCohort = protocol.V3, 3
		if err != nil {
			t.Fatal(err)
		}
	}
	status := runJob(t, f, spec)
	published := publishedBy(t, f, spec, status)
	s.Standardise(t, releasedBy(t, f, spec), parts[1].Train[0])
	for range parts {
		<-served // each node has the release on its disk
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	closed = true

	for name, b := range map[string][]byte{"what nodes signed": signed.Bytes(),
		"the logs": log.Bytes(), "what is published": published} {
		if len(b) == 0 {
			t.Errorf("%s is empty", name)
		}
		if found := s.Find(b, true); len(found) > 0 {
			t.Errorf("%s holds %v", name, found)
		}
	}
	if found := s.Find(wire.Bytes(), false); len(wire.Bytes()) < 100_000 || len(found) > 0 {
		t.Errorf("the wire carried %d bytes and among them %v", len(wire.Bytes()), found)
	}
	planted.SearchFiles(t, dir, s, len(parts))
	seen.check(t, signed.Bytes(), log.Bytes(), published, wire.Bytes())
}

// updates collects nodes' payloads before masking, their payloads before encryption, and backups,
// which contain the coordinators' stored data in unencrypted form.
type updates struct {
	masked             bool
	mu                 sync.Mutex // guards the fields below
	held, sent, stored [][]byte
}

func (u *updates) add(to *[][]byte, b []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	*to = append(*to, bytes.Clone(b))
}

// check verifies that masked updates look like random bytes, and that no fragment or digest of an
// unmasked update appears anywhere. In an unmasked job both checks must fail, which shows that they
// work.
func (u *updates) check(t *testing.T, places ...[]byte) {
	if !u.masked {
		u.held = u.sent
	}
	all, regular, found := bytes.Join(append(places, u.stored...), nil), 0, 0
	for _, payload := range u.sent {
		var packed bytes.Buffer
		w, _ := flate.NewWriter(&packed, flate.BestSpeed)
		_, _ = w.Write(payload)
		_ = w.Close()
		if packed.Len() < len(payload)*95/100 {
			regular++
		}
	}
	for _, payload := range u.held {
		digest := seal.UpdateDigest(payload)
		if bytes.Contains(all, digest[:]) || bytes.Contains(all, telling(t, payload)) {
			found++
		}
	}
	if u.masked && (regular+found > 0 || len(u.held) < 12 || len(u.stored) < 4) ||
		!u.masked && (regular == 0 || found < len(u.held)) {
		t.Errorf("of %d updates %d are not random, and %d were found; %d backups", len(u.held), regular,
			found, len(u.stored))
	}
}

// telling returns the 16-byte fragment with the most distinct byte values from the body of an
// unmasked payload.
func telling(t *testing.T, payload []byte) (best []byte) {
	p, err := fedavg.DecodePayload(payload)
	if err != nil {
		t.Fatal(err)
	}
	limit := 0
	for piece := range slices.Chunk(payload[len((&fedavg.Payload{Header: p.Header}).Encode()):], 16) {
		if n := len(slices.Compact(slices.Sorted(slices.Values(piece)))); n > limit {
			best, limit = piece, n
		}
	}
	return best
}

// publishedBy returns everything that an operator can read: the models of all rounds, the variants
// and the audit log.
func publishedBy(
	t *testing.T, f *Federation, spec *choirv1.JobSpec, status *choirv1.JobStatus,
) []byte {
	t.Helper()
	out, err := f.Bundle(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	rel, err := f.Operator().GetRelease(t.Context(), &choirv1.ReleaseRequest{Model: spec.Model})
	if err != nil {
		t.Fatal(err)
	}
	var ids [][]byte
	for _, v := range rel.Variants {
		ids = append(ids, v.Blob)
	}
	for _, r := range status.Rounds {
		if len(r.Model) > 0 {
			ids = append(ids, r.Model)
		}
	}
	for _, id := range ids {
		body, err := f.Blob(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, body...)
	}
	return out
}

// releasedBy returns the released float32 model.
func releasedBy(t *testing.T, f *Federation, spec *choirv1.JobSpec) []byte {
	t.Helper()
	rel, err := f.Operator().GetRelease(t.Context(), &choirv1.ReleaseRequest{Model: spec.Model})
	if err != nil {
		t.Fatal(err)
	}
	body, err := f.Blob(t.Context(), rel.Variants[0].Blob)
	if err != nil {
		t.Fatal(err)
	}
	return body
}
