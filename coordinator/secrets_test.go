package coordinator

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/state"

	"github.com/hashicorp/raft"
)

// forms returns the encodings in which a value may appear: raw, hex, and base64 (as in JSON) at
// each alignment.
func forms(value []byte) (out [][]byte) {
	out = append(out, value, []byte(hex.EncodeToString(value)),
		[]byte(strings.ToUpper(hex.EncodeToString(value))))
	for shift := range 3 {
		text := base64.StdEncoding.EncodeToString(append(make([]byte, shift), value...))
		whole := text[4*((shift+2)/3) : len(text)-4] // the base64 groups that depend only on the value
		out = append(out, []byte(whole), []byte(strings.NewReplacer("+", "-", "/", "_").Replace(whole)))
	}
	return out
}

func holds(b, value []byte) bool {
	for _, form := range forms(value) {
		if bytes.Contains(b, form) {
			return true
		}
	}
	return false
}

func TestFormsAreFound(t *testing.T) {
	value := []byte("\xff\xfea value of thirty-two bytes or so")
	for shift := range 6 {
		b := append(bytes.Repeat([]byte("x"), shift), append(bytes.Clone(value), "rest"...)...)
		for name, text := range map[string]string{"raw": string(b), "hex": fmt.Sprintf("%x", b),
			"HEX":       fmt.Sprintf("%X", b),
			"base64":    base64.StdEncoding.EncodeToString(b),
			"base64url": base64.RawURLEncoding.EncodeToString(b)} {
			if !holds([]byte(text), value) {
				t.Errorf("not found in %s after %d bytes", name, shift)
			}
			if holds([]byte(text), []byte("another value of thirty-two bytes")) {
				t.Errorf("another value is found in %s", name)
			}
		}
	}
}

// The decrypted data that coordinators replicate contains no private key, whether in a log entry, a
// snapshot of the state or a blob. It does contain the public keys.
func TestNoPrivateKeyIsReplicated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("n1", "n2")
		token := f.token(time.Hour)
		f.submit(testJob(t, 1))
		f.finish(nodes)

		secrets, public := map[string][]byte{"the secret of a token": token.Secret}, map[string][]byte{}
		add := func(whose string, key ed25519.PrivateKey) {
			secrets[whose+" key"], public[whose+" key"] = key.Seed(), key.Public().(ed25519.PublicKey)
		}
		for _, v := range f.voters {
			m := f.member(v.Name)
			add(v.Name+"'s", m.deps.Credential.Key)
			secrets[v.Name+"'s issuing key"] = m.deps.Issuer.Key.Seed()
			for _, k := range m.epochs.All() {
				secrets[fmt.Sprintf("%s's epoch key %d", v.Name, k.Epoch)] = ageSecret(t, k.Encode())
			}
			unseal, err := os.ReadFile(filepath.Join(m.cfg.Dir, "keys", "unseal.key"))
			if err != nil {
				t.Fatal(err)
			}
			secrets[v.Name+"'s unsealing key"] = ageSecret(t, unseal)
		}
		for _, n := range nodes {
			add(n.name+"'s", n.cred.Key)
		}
		for _, v := range f.voters {
			for where, b := range replicated(t, f.member(v.Name)) {
				for whose, key := range secrets {
					if holds(b, key) {
						t.Errorf("%s of %s holds %s", where, v.Name, whose)
					}
				}
				for whose, key := range public {
					if where != "blobs" && !holds(b, key) {
						t.Errorf("%s of %s does not hold the public half of %s", where, v.Name, whose)
					}
				}
			}
		}
	})
}

// ageSecret returns the secret age key at the end of a text.
func ageSecret(t *testing.T, b []byte) []byte {
	t.Helper()
	i := bytes.LastIndex(b, []byte("AGE-SECRET-KEY-"))
	if i < 0 {
		t.Fatal("there is no secret key")
	}
	return bytes.TrimSpace(b[i:])
}

// replicated returns the plaintext of everything that a coordinator replicates to the others.
func replicated(t *testing.T, m *testMember) map[string][]byte {
	t.Helper()
	s, out := m.replica.State(), map[string][]byte{}
	first, err := m.replica.RaftLog.FirstIndex()
	if err != nil || first != 1 {
		t.Fatalf("the log begins at %d, %v", first, err)
	}
	for i := first; i <= s.Index; i++ {
		var l raft.Log
		if err := m.replica.RaftLog.GetLog(i, &l); err != nil {
			t.Fatal(err)
		}
		out["the log"] = append(append(out["the log"], l.Data...), l.Extensions...)
	}
	if err := m.replica.Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	snaps, err := m.replica.Snapshots.List()
	if err != nil || len(snaps) == 0 || snaps[0].Index < s.Index {
		t.Fatalf("none of %d snapshots covers entry %d, %v", len(snaps), s.Index, err)
	}
	_, rc, err := m.replica.Snapshots.Open(snaps[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	kept, err := state.Read(rc)
	if err == nil {
		// encode it again, because a packed snapshot is compressed
		out["the snapshot"], err = kept.Encode()
	}
	if err != nil {
		t.Fatal(err)
	}
	ids := liveBlobs(s)
	for _, r := range s.Jobs["job"].Rounds {
		for _, b := range r.Batches {
			ids = append(ids, b.ID)
		}
	}
	for _, id := range ids {
		b, err := m.blobs.Get(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		out["blobs"] = append(out["blobs"], b...)
	}
	if len(ids) < 6 || s.Log.Size() < 20 {
		t.Errorf("%d blobs, %d records", len(ids), s.Log.Size())
	}
	return out
}
