package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// When the disk is full, the coordinator logs the error and requests fail. Once space is available,
// it recovers automatically, and its directory can be opened again afterwards. The test uses a real
// disk, and stopping has a real-time timeout.
func TestFullDisk(t *testing.T) {
	tier.Disks.Require(t)
	t.Parallel()
	root, cfg, deps := founded(t)
	small := fixture.SmallDisk(t, 2048)
	cfg.Dir = filepath.Join(small, "c1")
	if err := Found(cfg, deps, root); err != nil {
		t.Fatal(err)
	}
	log := &fixture.LogBuffer{}
	deps.Log = slog.New(slog.NewTextHandler(log, nil))
	run := func() (c *Coordinator, stop func()) {
		c, err := New(cfg, deps)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- c.Run(ctx) }()
		return c, func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	}
	c, stop := run()
	within, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	wait := func(what string, cond func(*state.State) bool) {
		t.Helper()
		if _, err := c.replica.Wait(within, cond); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	wait("founded", func(s *state.State) bool {
		return s.Cluster != "" &&
			s.Coordinators[0].Epoch.Epoch > 0
	})
	token := func(i int) *choirv1.Command {
		return &choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
			Id: fmt.Sprintf("t%d", i), SecretHash: bytes.Repeat([]byte{1}, 32), ExpiresMs: 1 << 50,
			Role:   "node",
			Labels: map[string]string{"x": strings.Repeat("y", 200)},
		}}}
	}
	free := fixture.FillDisk(t, small)
	made := 0
	for err := error(nil); err == nil; made++ {
		if made > 20_000 {
			t.Fatal("the full disk took everything")
		}
		try, cancel := context.WithTimeout(within, time.Second)
		err = c.proposer.Commit(try, token(made), nil)
		cancel()
	}
	fixture.Eventually(t, "the log says what is the matter",
		func() bool { return log.Has("no space left on device") })
	free()
	if err := c.proposer.Commit(within, token(1_000_000), func(s *state.State) bool { _, ok := s.Tokens["t1000000"]; return ok }); err != nil {
		t.Fatalf("with space again: %v", err)
	}
	stop()
	c, stop = run()
	wait("opened again", func(s *state.State) bool {
		_, ok := s.Tokens["t1000000"]
		return ok &&
			len(s.Tokens) >= made
	})
	fixture.FillDisk(t, small)
	try, cancelled := context.WithTimeout(within, time.Second)
	defer cancelled()
	// a write that is about to fail may still be in progress
	_ = c.proposer.Commit(try, token(2_000_000), nil)
	begun := time.Now()
	stop()
	tier.Limits.Within(t, "stopping", time.Since(begun), 3*time.Second)
}
