//go:build linux

package live_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

// skewed returns the path of a choir binary whose clock is off by the given duration.
func skewed(t *testing.T, off time.Duration) string {
	t.Helper()
	binary, err := skewable()
	if err != nil {
		t.Fatal(err)
	}
	script := filepath.Join(t.TempDir(), "choir")
	text := fmt.Sprintf("#!/bin/sh\nCHOIR_TEST_CLOCK=%v exec '%s' \"$@\"\n", off, binary)
	if err := program.Write(script, text); err != nil {
		t.Fatal(err)
	}
	return script
}

// skewable builds choir with a replacement for clock.go.
var skewable = sync.OnceValues(func() (binary string, err error) {
	path, err := filepath.Abs("../cmd/choir/internal/clock/clock.go")
	if err != nil {
		return "", err
	}
	dir := filepath.Join(scratch, "skewed")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	file, overlay, binary := filepath.Join(dir, "clock.go"), filepath.Join(dir, "overlay.json"),
		filepath.Join(dir, "choir")
	b, err := json.Marshal(map[string]any{"Replace": map[string]string{path: file}})
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.WriteFile(file, []byte(skewedClock), 0o600),
		os.WriteFile(overlay, b, 0o600)); err != nil {
		return "", err
	}
	return binary, build(binary, "-overlay", overlay)
})

// skewedClock is the replacement for clock.go.
const skewedClock = `package clock

import (
	"os"
	"time"
)

func Now() time.Time {
	off, err := time.ParseDuration(os.Getenv("CHOIR_TEST_CLOCK"))
	if err != nil {
		panic(err)
	}
	return time.Now().Add(off)
}
`

const day = 24 * time.Hour

// with starts a daemon using a different binary.
func (s *site) with(binary, name string, args ...string) *process {
	s.t.Helper()
	p := spawn(s.t, name, s.dir, s.env(), append([]string{binary}, args...)...)
	s.procs[name] = p
	return p
}

// clockDate returns the date that a message about a wrong clock must contain. The hour is omitted,
// so the test can fail spuriously only at midnight.
func clockDate(off time.Duration) string {
	return time.Now().Add(off).UTC().Format("2006-01-02 ")
}

// refusesClock runs an operator's command with a wrong clock. The error must show the clock's time
// and the valid times.
func (s *site) refusesClock(binary string, off time.Duration, args ...string) {
	s.t.Helper()
	out, errs, code := run(s.dir, s.env(), "", append([]string{binary}, args...)...)
	says := "this machine's clock, which shows " + clockDate(off)
	if code != 1 || !validFrom.MatchString(errs) || !strings.Contains(errs, says) {
		s.t.Errorf("choir %s: exit %d, want 1, the time of validity and %q\n%s%s",
			strings.Join(args, " "), code, says, out, errs)
	}
}

var validFrom = regexp.MustCompile(`valid from \d{4}-\d\d-\d\d \d\d:\d\d:\d\d to \d{4}-`)

// borrowsTime checks that a node enrols using the coordinators' time and logs this. It then stops
// the node.
func (s *site) borrowsTime(p *process, name string) {
	s.t.Helper()
	s.ready(name)
	if !strings.Contains(p.log.String(), "using the time reported by a majority of the coordinators") {
		s.t.Errorf("%s does not say that it takes the coordinators' time:\n%s", name, p.log)
	}
	p.stop(s.t)
}

// rightAgain starts everything with a correct clock, including the processes that were rejected,
// and checks that nothing was lost.
func (s *site) rightAgain(joined string) {
	s.t.Helper()
	for _, name := range append(coordinators, "n1", "n2", "n3") {
		if p := s.procs[name]; p.running() {
			p.stop(s.t)
		}
	}
	s.startAll()
	s.start(joined, "node", "--join-file", joined+".token", "--config", joined+".yaml")
	s.ready(joined)
	s.submit("second", small(2))
	s.ended("second", tier.Timeout)
	s.exact("second")
}

// On a machine whose clock is a day behind, credentials are not valid yet, and errors show both
// times. A node with a certificate uses the certificate's time, reports that, and continues.
func TestClockBehind(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := federation(t)
	behind := skewed(t, -day)
	s.refusesClock(behind, -day, "cluster", "status")
	s.refusesClock(behind, -day, "token", "create", "--out", "never.token")

	s.choir("token", "create", "--out", "n8.token")
	s.copyConfig("n1", "n8")
	s.borrowsTime(s.with(behind, "n8", "node", "--join-file", "n8.token", "--config", "n8.yaml"), "n8")

	s.procs["c3"].stop(t)
	p := s.with(behind, "c3", "coordinator", "--config", "c3.yaml")
	s.fails(p, "choir: error: open coordinator c3: ", "certificate of c3",
		"the time on this machine is "+clockDate(-day))
	if !validFrom.MatchString(p.log.String()) {
		t.Errorf("c3 does not say when its certificate is valid:\n%s", p.log)
	}

	s.procs["n1"].stop(t)
	p = s.with(behind, "n1", "node", "--config", "n1.yaml")
	s.ready("n1")
	if !strings.Contains(p.log.String(), "clock appears to be behind; using a later time") {
		t.Errorf("n1 does not say that its clock is wrong:\n%s", p.log)
	}
	s.submit("first", small(2))
	s.ended("first", tier.Timeout)
	s.counted("n1", "first")
	s.exact("first")
	s.rightAgain("n8")
}

// On a machine whose clock is a day ahead, a token appears to have expired, so the node enrols
// using the coordinators' time. Certificates with a longer validity still work.
func TestClockAhead(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := federation(t)
	ahead := skewed(t, day)
	if out, errs, code := run(s.dir, s.env(), "", ahead, "cluster", "status"); code != 0 {
		t.Errorf("an operator whose certificate lasts a year: exit %d\n%s%s", code, out, errs)
	}

	s.choir("token", "create", "--expiry", "1h", "--out", "n8.token")
	s.copyConfig("n1", "n8")
	s.borrowsTime(s.with(ahead, "n8", "node", "--join-file", "n8.token", "--config", "n8.yaml"), "n8")

	s.procs["c3"].stop(t)
	s.with(ahead, "c3", "coordinator", "--config", "c3.yaml")
	s.ready("c3")
	s.procs["n1"].stop(t)
	s.with(ahead, "n1", "node", "--config", "n1.yaml")
	s.ready("n1")
	s.submit("first", small(2))
	s.ended("first", tier.Timeout)
	s.counted("n1", "first")
	s.exact("first")
	s.rightAgain("n8")
}

// counted waits until an update of a node is counted.
func (s *site) counted(node, job string) {
	s.t.Helper()
	s.nothingWaits(job)
	for _, u := range s.sent(node) {
		if u.Job == job && u.Outcome == "counted" {
			return
		}
	}
	s.t.Errorf("%s takes no part in job %s", node, job)
}
