package internal_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/rpc/inprocess"
)

func send(t *testing.T, ctx context.Context, body io.Reader, h http.HandlerFunc) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/", body)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Client{Transport: inprocess.Transport{Handler: h}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func TestBothBodiesAreStreamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		request, upload := io.Pipe()
		resp := send(t, t.Context(), request, func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusAccepted)
			_, _ = io.Copy(w, r.Body)
		})
		defer resp.Body.Close()
		defer upload.Close()
		_, _ = io.WriteString(upload, "first")
		echo := make([]byte, 5)
		if _, err := io.ReadFull(resp.Body, echo); err != nil || string(echo) != "first" ||
			resp.StatusCode != http.StatusAccepted {
			t.Errorf("%s: %q, %v", resp.Status, echo, err)
		}
	})
}

func TestAHandlerNeverOutlivesItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		rolledBack := false
		resp := send(t, ctx, nil, func(w http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			w.WriteHeader(http.StatusConflict)
			time.Sleep(time.Minute)
			rolledBack = true
		})
		if err := resp.Body.Close(); err != nil || !rolledBack {
			t.Errorf("rolled back: %v, %v", rolledBack, err)
		}
	})
}

func TestAnAbortedResponseGivesItsCause(t *testing.T) {
	cause := errors.New("a block is damaged")
	resp := send(t, t.Context(), nil, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "half")
		inprocess.Abort(w, cause)
	})
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); string(got) != "half" || err != cause {
		t.Errorf("%q, %v", got, err)
	}
}
