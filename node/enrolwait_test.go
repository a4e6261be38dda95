package node

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/freeport"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestFirstStartWaitsForCoordinators(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, cfg := newTestFederation(t, "test"), configIn(t.TempDir())
		token, done := p.Token("c1", "c2"), make(chan error, 1)
		if Enrol(t.Context(), cfg, p.deps(), token) == nil {
			t.Fatal("enrolled without coordinators")
		}
		go func() { done <- AwaitEnrolment(t.Context(), cfg, p.deps(), token) }()
		time.Sleep(5 * time.Minute)
		if len(done) > 0 || p.Log.Count("waiting for a coordinator", "c1", "c2") != 1 {
			t.Fatalf("it does not wait, or does not say so once:\n%s", p.Log)
		}
		p.LosingRegistrar("c2", 1) // c2 has no leader yet
		began := time.Now()
		if err := <-done; err != nil || time.Since(began) > 2*time.Minute {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// In each case another coordinator is also down, which must not make the node wait.
func TestFirstStartFailsWhereWaitingCannotHelp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, foreign := newTestFederation(t, "test"), newTestFederation(t, "other")
		for name, code := range map[string]codes.Code{"used": codes.PermissionDenied,
			"taken": codes.AlreadyExists} {
			refuse := func(context.Context, *choirv1.EnrolRequest) (*choirv1.EnrolReply, error) {
				return nil, status.Error(code, "it is "+name)
			}
			p.Coordinator(name, &fedtest.Service{OnEnrol: refuse})
		}
		p.Serve("foreign", foreign.Certify(seal.RoleCoordinator, "c1"), foreign.Root, &fedtest.Service{})
		for address, say := range map[string]string{"used": "it is used", "taken": "it is taken",
			"foreign": "root certificate does not match the token"} {
			err := AwaitEnrolment(t.Context(), configIn(t.TempDir()), p.deps(), p.Token("off", address))
			nodetest.WantError(t, err, say)
		}
		if p.Log.Count("waiting") > 0 {
			t.Errorf("it waited:\n%s", p.Log)
		}
		token := p.Token("off")
		token.Expires = time.Now().Add(time.Minute)
		err := AwaitEnrolment(t.Context(), configIn(t.TempDir()), p.deps(), token)
		if !errors.Is(err, seal.ErrExpired) {
			t.Errorf("a token that expires during the wait: %v", err)
		}
	})
}

func TestWaitingNodeIsAliveButNotReady(t *testing.T) {
	t.Parallel()
	p, cfg := newTestFederation(t, "test"), configIn(t.TempDir())
	cfg.Health = freeport.Address(t)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- AwaitEnrolment(ctx, cfg, p.deps(), p.Token("off")) }()
	get := func(path string) string {
		reply, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get(
			"http://" + cfg.Health + path)
		if err != nil {
			return ""
		}
		defer reply.Body.Close()
		body, _ := io.ReadAll(reply.Body)
		return reply.Status + string(body)
	}
	for !strings.HasPrefix(get("/healthz"), "200") {
		select {
		case err := <-done:
			t.Fatal(err)
		case <-time.After(time.Millisecond): // retry until the port is open
		}
	}
	if errReply := get("/readyz"); !strings.HasPrefix(errReply, "503") ||
		!strings.Contains(errReply, "waits for a coordinator to enrol it: off") {
		t.Errorf("/readyz says %s", errReply)
	}
	stop()
	if err := <-done; err == nil || get("/healthz") != "" {
		t.Errorf("after the stop: %v, and the port may still be open", err)
	}
}
