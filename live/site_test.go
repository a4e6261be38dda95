//go:build linux

package live_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
)

// site is a directory with a copy of deploy/local on free ports, and the processes that were
// started in it.
type site struct {
	patience time.Duration // for a page that takes longer than tier.Timeout

	t     testing.TB
	dir   string
	ports map[string]string // port in deploy/local → port here
	procs map[string]*process

	binary string // the binary that start, choir and try run
}

// loopback matches the loopback addresses in the files of deploy/local and in the guides.
var loopback = regexp.MustCompile(`\b(127\.0\.0\.1|localhost):([0-9]{4,5})\b`)

// newSite copies deploy/local.
func newSite(t testing.TB) *site {
	t.Helper()
	trackSources(t)
	s := &site{t: t, dir: t.TempDir(), ports: map[string]string{}, procs: map[string]*process{},
		binary: choir}
	from := filepath.Join("..", "deploy", "local")
	files, err := os.ReadDir(from)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(from, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(s.dir, f.Name()), s.move(string(text)))
	}
	return s
}

// move replaces the ports of deploy/local by those of the site.
func (s *site) move(text string) string {
	return loopback.ReplaceAllStringFunc(text, func(address string) string {
		m := loopback.FindStringSubmatch(address)
		if s.ports[m[2]] == "" {
			s.ports[m[2]] = freeport.Port(s.t)
		}
		return m[1] + ":" + s.ports[m[2]]
	})
}

// env returns the environment of a new user: an empty home directory, and the binary on the PATH.
func (s *site) env() []string {
	return []string{"HOME=" + s.dir, "PATH=" + filepath.Dir(choir) + ":" + os.Getenv("PATH"),
		"TMPDIR=" + os.TempDir(), "CREDENTIALS_DIRECTORY=" + s.path("credentials")}
}

func (s *site) path(name ...string) string {
	return filepath.Join(append([]string{s.dir}, name...)...)
}

// choir runs a choir command that must succeed, and returns its standard output.
func (s *site) choir(args ...string) string {
	s.t.Helper()
	out, errs, code := s.try(args...)
	if code != 0 {
		s.t.Fatalf("choir %s: exit %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return out
}

// try runs a choir command that may fail.
func (s *site) try(args ...string) (stdout, stderr string, code int) {
	return run(s.dir, s.env(), "", append([]string{s.binary}, args...)...)
}

// refuses runs a choir command that must fail with an error that contains text.
func (s *site) refuses(text string, args ...string) {
	s.t.Helper()
	out, errs, code := s.try(args...)
	if code == 0 || !strings.Contains(errs, text) {
		s.t.Errorf("choir %s: exit %d, want a failure that says %q\n%s%s", strings.Join(args, " "), code,
			text, out, errs)
	}
}

// start starts a choir daemon under the given name.
func (s *site) start(name string, args ...string) *process {
	s.t.Helper()
	p := spawn(s.t, name, s.dir, s.env(), append([]string{s.binary}, args...)...)
	s.procs[name] = p
	return p
}

// status is the JSON output of cluster status.
type status struct {
	Leader   string
	Term     uint64
	Applied  uint64
	Nodes    int
	Replicas []struct {
		Name, Address, State string
		Applied              uint64
	}
}

// decode reads the JSON that a command prints.
func decode[T any](t testing.TB, text string) T {
	t.Helper()
	var v T
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("no JSON: %v\n%s", err, text)
	}
	return v
}

// job is the JSON output of job show.
type job struct {
	Name, State string
	Reason      string
	Round       uint64
	Rounds      []round
}

type round struct {
	Round    uint64
	Attempt  int
	State    string
	Accepted int
	Rejected int
	Masking  any // nil unless the round was masked
}

func (s *site) job(name string) (job, error) {
	out, errs, code := s.try("job", "show", name, "-o", "json")
	if code != 0 {
		return job{}, fmt.Errorf("job show: %s", errs)
	}
	var j job
	if err := json.Unmarshal([]byte(out), &j); err != nil {
		return job{}, fmt.Errorf("job show: %w", err)
	}
	return j, nil
}

// stop stops a job, and waits for the current round to finish.
func (s *site) stop(name string) {
	s.t.Helper()
	s.choir("job", "stop", name)
	eventually(s.t, tier.Timeout, "job "+name+" stops", func() error {
		j, err := s.job(name)
		if err == nil && j.State != "stopped" {
			err = fmt.Errorf("it is %s", j.State)
		}
		return err
	})
}

// ended waits until a job has finished.
func (s *site) ended(name string, atMost time.Duration) job {
	s.t.Helper()
	var j job
	eventually(s.t, atMost, "job "+name+" finishes", func() (err error) {
		if j, err = s.job(name); err != nil {
			return err
		}
		switch j.State {
		case "finished":
			return nil
		case "failed", "stopped":
			return fmt.Errorf("%w: the job is %s: %s", errEnded, j.State, j.Reason)
		}
		return fmt.Errorf("state %s, round %d", j.State, j.Round)
	})
	return j
}
