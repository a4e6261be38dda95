package node

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// requestRecorder keeps the bodies that a Controller sends.
type requestRecorder struct {
	http.RoundTripper
	sent bytes.Buffer
}

func (r *requestRecorder) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		body := fedtest.Must(io.ReadAll(req.Body))
		r.sent.Write(body)
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	return r.RoundTripper.RoundTrip(req)
}

// A node that never gets the passphrase cannot spend memory on deriving its key.
func TestABackupsPassphraseStaysInTheCommand(t *testing.T) {
	t.Parallel()
	const passphrase = "many voices, one song"
	lock, unlock := seal.Lock{Passphrase: passphrase, Work: 1}, seal.Unlock{Passphrase: passphrase}
	n, c := heldNode(t)
	if err := c.SetSchema(t.Context(), nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	fedtest.Must(c.Import(t.Context(), strings.NewReader(nodetest.CSV(9)), Source{Name: "a"}))
	recorder := &requestRecorder{RoundTripper: c.http.Transport}
	c.http = &http.Client{Transport: recorder}
	defer (&http.Client{Transport: recorder.RoundTripper}).CloseIdleConnections()
	var fromCommand, fromStore bytes.Buffer
	if err := errors.Join(c.Backup(t.Context(), &fromCommand, lock),
		n.Tables().Backup(t.Context(), "", &fromStore, lock)); err != nil {
		t.Fatal(err)
	}
	if !bytes.HasPrefix(fromCommand.Bytes(), []byte("age-encryption.org/v1\n-> scrypt ")) {
		t.Errorf("the backup starts with %.40q", fromCommand.Bytes())
	}
	restore := func(file []byte, unlock seal.Unlock) error {
		_, err := c.Restore(t.Context(), bytes.NewReader(file), unlock, 0)
		return err
	}
	for _, file := range [][]byte{fromCommand.Bytes(), fromStore.Bytes()} {
		fedtest.Must(c.Delete(t.Context(), n.Store().List()[0].ID))
		if err := restore(file, seal.Unlock{Passphrase: "wrong"}); !errors.Is(err, seal.ErrRecipient) {
			t.Errorf("with a wrong passphrase: %v", err)
		}
		for _, length := range []int{40, len(file) - 1} {
			if err := restore(file[:length], unlock); !errors.Is(err, store.ErrDamagedBackup) {
				t.Errorf("cut to %d bytes: %v", length, err)
			}
		}
		if err := restore(file, unlock); err != nil || n.Store().List()[0].Rows != 9 {
			t.Fatalf("%v, %v", n.Store().List(), err)
		}
	}
	if bytes.Contains(recorder.sent.Bytes(), []byte(passphrase)) {
		t.Error("the node got the passphrase")
	}
}
