package backupfile

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// Each backup error has its own hint, even if the directory's name contains the words "recipients"
// and "identities".
func TestBackupHints(t *testing.T) {
	open := func() *store.Store {
		dir := filepath.Join(t.TempDir(), "recipient-identity")
		key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		s, err := store.Open(dir, key)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	lock, unlock := seal.Lock{Passphrase: "right", Work: 4}, seal.Unlock{Passphrase: "right"}
	full, empty := open(), open()
	schema, err := schemas.ParseSchema([]byte(`{"name":"toy","unit":"visit","label":"y","columns":[{"name":"x","kind":"numeric","max":9},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if err := full.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	if _, err := full.Import(t.Context(), strings.NewReader("x,y\n1,true\n"),
		node.Source{Name: "a.csv"}); err != nil {
		t.Fatal(err)
	}
	var whole, other bytes.Buffer
	if err := full.Backup(t.Context(), &whole, lock, nil); err != nil {
		t.Fatal(err)
	}
	w, err := seal.SealStream(&other, lock)
	if err == nil {
		_, err = io.WriteString(w, "something else, long enough")
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	restore := func(s *store.Store, b []byte, unlock seal.Unlock) error {
		_, err := s.Restore(t.Context(), bytes.NewReader(b), unlock, 0, nil)
		return err
	}
	for name, c := range map[string]struct {
		err  error
		hint string
	}{
		"rows": {restore(full, whole.Bytes(), unlock), "first delete the node's existing imports"},
		"wrong key": {restore(empty, whole.Bytes(), seal.Unlock{Passphrase: "wrong"}),
			"pass the age identity file"},
		"cut": {restore(empty, whole.Bytes()[:whole.Len()-1], unlock), "use another copy"},
		"something else": {restore(empty, other.Bytes(), unlock),
			"create a backup with choir data backup"},
		"no identity": {restore(empty, whole.Bytes(), seal.Unlock{Identities: "age1"}),
			"an identity file has a line"},
		"no schema": {empty.Backup(t.Context(), io.Discard, lock, nil),
			"there is nothing to back up"},
		"no recipient": {full.Backup(t.Context(), io.Discard, seal.Lock{Recipients: []string{"bob"}},
			nil), "an age recipient (public key) starts with age1"},
		"something wrong": {errors.New("restore recipient-identity/store.db: input/output error"), ""},
	} {
		hint := ""
		if hintText := (*usererr.Hinted)(nil); errors.As(WithHint(c.err), &hintText) {
			hint = hintText.Hint
		}
		if c.err == nil || !strings.HasPrefix(hint, c.hint) || (hint == "") != (c.hint == "") {
			t.Errorf("%s: %v: hint %q, want %q", name, c.err, hint, c.hint)
		}
	}
}
