package transport

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/partial"
	"choir.example/privacy/seal"
)

// After a restart the upload resumes with the same ciphertext, unless the update or its recipients
// have changed.
func TestOnlyStoredCiphertextResumes(t *testing.T) {
	t.Parallel()
	p := newTestFederation(t, "test")
	key, payload := p.Key(), make([]byte, 100_000)
	disk := partial.In(t.TempDir(), fedtest.Box(t, t.TempDir()))
	to := []string{fedtest.Must(seal.NewEpochKey(1)).Recipient()}
	others := []string{fedtest.Must(seal.NewEpochKey(1)).Recipient()}
	sealed := func(payload []byte, to []string) *Upload {
		u := &Upload{To: to, Disk: disk, Progress: func(_, _ uint64) {}}
		if err := u.Seal(payload, key); err != nil {
			t.Fatal(err)
		}
		return u
	}
	first, second := sealed(payload, to), sealed(payload, to)
	if first.digest == second.digest {
		t.Error("two encryptions have the same digest")
	}
	first.began = time.Time{}
	first.acknowledged("c2", 1000)
	if u := sealed(payload, to); !bytes.Equal(u.envelope, first.envelope) || u.route.first != "c2" {
		t.Error("it does not resume")
	}
	if sealed(payload[1:], to).sent || sealed(payload, others).sent {
		t.Error("another upload resumes")
	}
	for name, envelope := range map[string][]byte{
		"truncated": first.envelope[:len(first.envelope)-1],
		"different": second.envelope,
		"mixed":     slices.Concat(first.envelope[:1000], second.envelope[1000:]),
	} {
		first.Disk.Write(envelopeFile, 0, envelope)
		if sealed(payload, to).sent {
			t.Errorf("a %s envelope resumes", name)
		}
	}
}
