//go:build linux

package live_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// process is a running choir process.
type process struct {
	name string
	cmd  *exec.Cmd
	log  *tail
	done chan struct{} // closed when the process has exited
}

// tail collects everything that a process prints.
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

// spawn starts a command in a directory. The process is stopped when the test ends, and its output
// is shown if the test fails.
func spawn(t testing.TB, name, dir string, env []string, args ...string) *process {
	t.Helper()
	return spawnAs(t, name, dir, env, syscall.SysProcAttr{}, args...)
}

// spawnAs is like spawn, but can run the command as another user or with another root directory.
func spawnAs(t testing.TB, name, dir string, env []string, as syscall.SysProcAttr,
	args ...string) *process {
	t.Helper()
	as.Setsid = true
	as.Pdeathsig = syscall.SIGKILL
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
		p.killOrphans()
		if t.Failed() {
			t.Logf("--- %s (%s)\n%s", name, strings.Join(args[1:], " "), last(p.log.String(), 60))
		}
	})
	return p
}

// last returns the last lines of a text.
func last(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// kill is the equivalent of `kill -9`. It returns when the process has exited.
func (p *process) kill() {
	if p.running() {
		// Kill the whole process group, including children. It may already have exited.
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	}
	<-p.done
}

// killOrphans ends all that is left of the process's session. A trainer has a process group of its
// own, and outlives a killed node until it reads its input. If it is still starting, it can write
// to the test's directory while that is being removed.
func (p *process) killOrphans() {
	session := strconv.Itoa(p.cmd.Process.Pid)
	for found := true; found; {
		found = false
		paths, _ := filepath.Glob("/proc/[0-9]*/stat")
		for _, path := range paths {
			stat, _ := os.ReadFile(path) // the process may have exited
			// The name in parentheses is followed by the state, parent, group and session.
			fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
			if len(fields) < 4 || fields[3] != session || fields[0] == "Z" {
				continue
			}
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			found = syscall.Kill(pid, syscall.SIGKILL) == nil || found
		}
	}
}

// stop is the equivalent of `kill`. It returns the exit code, and fails the test if the process
// does not exit.
func (p *process) stop(t testing.TB) int {
	t.Helper()
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	return p.wait(t, tier.Timeout)
}

// wait waits for the process to exit by itself and returns its exit code.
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

// memory returns the process's current resident memory (RSS), in bytes.
func (p *process) memory(t testing.TB) int64 {
	t.Helper()
	return p.status(t, "VmRSS:")
}

// status returns a memory size of the process in bytes, by its name in /proc: VmRSS is the current
// resident memory, and VmHWM is the peak.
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

// errEnded makes eventually fail immediately, because further waiting cannot help.
var errEnded = errors.New("the process has ended")

// eventually calls ask until it returns no error. Between calls it pauses four times as long as a
// call takes, up to 200 ms, to leave CPU time for the processes under test.
func eventually(t testing.TB, atMost time.Duration, what string, ask func() error) {
	t.Helper()
	if err := within(atMost, ask); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// within calls ask until it returns nil or errEnded, or until the timeout, and returns the last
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

// run runs a command and waits for it to exit.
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
