package localnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/platform/lockdir"
	"choir.example/node"
)

// holdFor locks a new directory for the given time, as a command does.
func holdFor(t *testing.T, d time.Duration) (dir string) {
	dir = t.TempDir()
	unlock, err := lockdir.LockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	timer := time.AfterFunc(d, unlock)
	t.Cleanup(func() {
		if timer.Stop() {
			unlock()
		}
	})
	return dir
}

// listen creates the control socket in the working directory, because its path must be short.
func listen(t *testing.T) {
	socket, err := net.Listen("unix", "node.sock")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
}

func TestANodeWaitsForACommandAndSaysSoOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var events []string
		note := func(event string) {
			events = append(events, fmt.Sprint(event, " ", time.Since(start).Truncate(time.Second)))
		}
		err := OpenWhenFree(t.Context(), holdFor(t, 2*commandWait), func() { note("waits") },
			func() error {
				note("opens")
				return nil
			})
		if got := strings.Join(events, ", "); err != nil || got != "waits 1s, opens 2m0s" {
			t.Errorf("%s, %v", got, err)
		}
	})
}

func TestAWaitingNodeCanBeStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if err := OpenWhenFree(ctx, holdFor(t, time.Hour), cancel, nil); !errors.Is(err,
			ctx.Err()) {
			t.Error(err)
		}
	})
}

func TestASecondNodeIsRefusedAtOnce(t *testing.T) {
	t.Chdir(holdFor(t, time.Hour))
	listen(t)
	err := OpenWhenFree(t.Context(), ".", func() { t.Fatal("it waits") }, nil)
	if err == nil || !strings.Contains(err.Error(), "already running") {
		t.Error(err)
	}
}

func TestACommandWaitsAMinute(t *testing.T) {
	for held, want := range map[time.Duration]string{
		commandWait / 2: "<nil>",
		commandWait * 2: "another process is still using",
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := connect(t.Context(), holdFor(t, held), func() {},
				func() (*node.Controller, error) { return nil, nil })
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("held for %v: %v", held, err)
			}
		})
	}
}

func TestANodeThatIsStartingIsReached(t *testing.T) {
	t.Chdir(t.TempDir())
	control, err := connect(t.Context(), ".", func() {}, func() (*node.Controller, error) {
		listen(t)
		return nil, lockdir.ErrLocked
	})
	if control == nil || err != nil {
		t.Errorf("%v, %v", control, err)
	}
}
