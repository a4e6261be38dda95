//go:build linux

package live_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// process is one running choir.
type process struct {
	name string
	cmd  *exec.Cmd
	log  *tail
	done chan struct{} // closed when it has ended
}

// tail keeps all that a process printed.
type tail struct {
	mu  sync.Mutex // guards the fields below
	buf bytes.Buffer
}

func (l *tail) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *tail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// spawn starts a command in a directory. It ends with the test, which shows its output on failure.
func spawn(t testing.TB, name, dir string, env []string, args ...string) *process {
	t.Helper()
	return spawnAs(t, name, dir, env, syscall.SysProcAttr{}, args...)
}

// spawnAs is spawn for a command that runs as another user or sees other files.
func spawnAs(t testing.TB, name, dir string, env []string, as syscall.SysProcAttr,
	args ...string) *process {
	t.Helper()
	as.Setpgid, as.Pdeathsig = true, syscall.SIGKILL
	p := &process{name: name, cmd: exec.Command(args[0], args[1:]...), log: &tail{},
		done: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr, p.cmd.SysProcAttr = dir, env, p.log, p.log, &as
	p.cmd.WaitDelay = 5 * time.Second
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", name, err)
	}
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait() // ProcessState has its exit code
	}()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("--- %s (%s)\n%s", name, strings.Join(args[1:], " "), last(p.log.String(), 60))
		}
	})
	return p
}

// last is the end of a text.
func last(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// kill is `kill -9`. It returns when the process has ended.
func (p *process) kill() {
	if p.running() {
		// and what it started; it may have ended by itself
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	}
	<-p.done
}

// stop is `kill`. It returns the exit code, and fails the test if the process does not end.
func (p *process) stop(t testing.TB) int {
	t.Helper()
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	return p.wait(t, tier.Timeout)
}

// wait waits for the process to end by itself and returns its exit code.
func (p *process) wait(t testing.TB, atMost time.Duration) int {
	t.Helper()
	select {
	case <-p.done:
	case <-time.After(atMost):
		t.Fatalf("%s still runs after %v", p.name, atMost)
	}
	return p.cmd.ProcessState.ExitCode()
}

func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// memory is what the process holds in memory now (RSS), in bytes.
func (p *process) memory(t testing.TB) int64 {
	t.Helper()
	return p.status(t, "VmRSS:")
}

// status is a size of the process in bytes, as the kernel calls it: VmRSS is in memory now, VmHWM
// was at most.
func (p *process) status(t testing.TB, name string) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			kb, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return kb << 10
		}
	}
	t.Fatalf("%s: no %s", p.name, name)
	return 0
}

// errEnded makes eventually fail at once, because waiting is in vain.
var errEnded = errors.New("the process has ended")

// eventually calls ask until there is no error. Between calls it pauses four times as long as a
// call takes, at most a fifth of a second, to leave the processors to the tested processes.
func eventually(t testing.TB, atMost time.Duration, what string, ask func() error) {
	t.Helper()
	if err := within(atMost, ask); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// within calls ask until it returns nil or errEnded, or the time is over, and returns the last
// error.
func within(atMost time.Duration, ask func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), atMost)
	defer cancel()
	for {
		start := time.Now()
		err := ask()
		if err == nil || errors.Is(err, errEnded) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("not within %v: %w", atMost, err)
		case <-time.After(min(max(20*time.Millisecond, 4*time.Since(start)), 200*time.Millisecond)):
		}
	}
}

// run runs a command to its end.
func run(dir string, env []string, stdin string, args ...string) (stdout, stderr string, code int) {
	ctx, cancel := context.WithTimeout(context.Background(), tier.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	var out, errs bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.Stdin = dir, env, &out, &errs,
		strings.NewReader(stdin)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		return "", err.Error(), -1
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}
