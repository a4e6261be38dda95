//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
)

// bootstrap starts a federation of one coordinator.
func (s *site) bootstrap() {
	write(s.t, s.path("pass"), passphrase+"\n")
	s.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass")
	s.ready("c1")
}

// shopLine is the network connection from node n1 to all coordinators.
type shopLine struct {
	slowline.Link
	node atomic.Int64 // n1's process id
}

// behindLine starts a coordinator and two nodes with the given number of rows each, and returns
// n1's connection.
func behindLine(t *testing.T, rows int) (*site, *shopLine) {
	t.Parallel()
	s := newSite(t)
	return s, s.foundBehindLine(rows)
}

func (s *site) foundBehindLine(rows int) *shopLine {
	line := &shopLine{}
	s.relay("c1", line)
	s.bootstrap()
	s.choir("token", "create", "--out", "n1.token")
	s.startBehind(line, "--join-file", "n1.token")
	s.ready("n1")
	s.enrol("n2")
	s.generate("n1", 1, rows)
	s.generate("n2", 2, rows)
	return line
}

// startBehind starts n1.
func (s *site) startBehind(line *shopLine, flags ...string) {
	p := s.start("n1", append([]string{"node", "--config", "n1.yaml"}, flags...)...)
	line.node.Store(int64(p.cmd.Process.Pid))
}

// relay listens on the address of a coordinator that has not started yet, and forwards connections
// to that coordinator.
func (s *site) relay(coordinator string, line *shopLine) {
	file, inner := s.path(coordinator+".yaml"), freeport.Address(s.t)
	config := read(s.t, file)
	write(s.t, file, config+"\nlisten: "+inner+"\n")
	relay, err := net.Listen("tcp", loopback.FindString(addressLine.FindString(config)))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = relay.Close() })
	go func() {
		for near, err := relay.Accept(); err == nil; near, err = relay.Accept() {
			far, err := net.Dial("tcp", inner)
			switch {
			case err != nil:
				_ = near.Close()
			case owns(line.node.Load(), near):
				go line.Relay(near, far)
			default:
				go new(slowline.Link).Relay(near, far)
			}
		}
	}()
}

// owns reports whether a process has the other end of an accepted connection.
func owns(pid int64, conn net.Conn) bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	table, _ := os.ReadFile("/proc/net/tcp")
	port := fmt.Sprintf(":%04X", conn.RemoteAddr().(*net.TCPAddr).Port)
	for row := range strings.Lines(string(table)) {
		if f := strings.Fields(row); strings.HasSuffix(f[1], port) && slices.ContainsFunc(files,
			func(file string) bool { to, _ := os.Readlink(file); return to == "socket:["+f[9]+"]" }) {
			return true
		}
	}
	return false
}

// watchJob waits until a job finishes, and returns the output of job watch.
func (s *site) watchJob(name string) string {
	p := s.start("watch", "job", "watch", name)
	if code := p.wait(s.t, 20*time.Minute); code != 0 {
		s.t.Fatalf("job watch: exit %d", code)
	}
	return p.log.String()
}

func (s *site) n1Serves(model string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, "n1 serves the release", func() error {
		code, body, err := get("http://" + s.move("127.0.0.1:8080") + "/v2/models/" + model)
		if err == nil && code != 200 {
			err = errors.New(body)
		}
		return err
	})
}

// n1Is waits until both n1 and the coordinators report n1's problem.
func (s *site) n1Is(atHome, atTheCentre string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, "n1 tells its trouble", func() error {
		if code, body, err := s.health("n1", "/readyz"); code != 503 || !strings.Contains(body, atHome) {
			return fmt.Errorf("%d %s %v", code, body, err)
		}
		if out, errs, _ := s.try("cluster", "nodes"); !strings.Contains(out, atTheCentre) {
			return errors.New(out + errs)
		}
		return nil
	})
}

func TestLineThatIsCut(t *testing.T) {
	tier.Network.Require(t)
	s, line := behindLine(t, 300)
	line.Set(slowline.Shape{Up: 256, Down: 8000, RoundTrip: 300 * time.Millisecond})
	go func() {
		for pause.For(t.Context(), 25*time.Second) == nil {
			line.Cut(0)
		}
	}()
	began := time.Now()
	s.submitText("job", "schema: shop.yaml\nrounds: 1\npublish: none\n"+
		"architecture: {name: mlp, hidden: [1000, 1000]}\ncompression: {codec: none}\n")
	said := s.watchJob("job")
	took, got := time.Since(began), line.Traffic()
	update := decode[struct{ Sent []struct{ Bytes int } }](t,
		s.choir("node", "status", "--config", "n1.yaml", "-o", "json")).Sent[1].Bytes
	times, bytes := took.Seconds()/slowline.TransferTime(update, 256).Seconds(),
		float64(got.Up)/float64(update)
	t.Logf("%supdate of %d bytes: the job took %v, %.2f times the line's time for it, and %.2f times its "+
		"bytes; %+v", said, update, took.Round(time.Second), times, bytes, got)
	if times > 1.3 || bytes > 1.3 || !strings.Contains(said, "waiting for n1: uploading") {
		t.Error("want at most 1.3 times each, and the slow node's name")
	}
}

// One of three nodes has a slow connection. Its update is counted in every round, and it serves the
// release.
func TestLineThatIsSlow(t *testing.T) {
	tier.Network.Require(t)
	t.Parallel()
	const rows, trees = 1500, "architecture: {name: trees}\n"
	const plain, masked = "privacy: {updates: plain}\n", "privacy: {updates: masked}\n"
	for name, keys := range map[string]string{
		"default": "", "plain": plain, "trees": trees + plain, "masked trees": trees + masked,
	} {
		t.Run(name, func(t *testing.T) {
			s, line := behindLine(t, rows)
			s.enrol("n3")
			s.generate("n3", 3, rows)
			line.Set(slowline.Shape{Up: 64, Down: 64, RoundTrip: 1500 * time.Millisecond})
			began := time.Now()
			write(t, s.path("job.yaml"), "name: job\nschema: shop.yaml\n"+keys)
			s.choir("job", "submit", "job.yaml")
			s.watchJob("job")
			s.n1Serves("job")
			took, got := time.Since(began), line.Traffic()
			j, err := s.job("job")
			if err != nil || len(j.Rounds) < int(j.Round) {
				t.Fatalf("%+v: %v", j, err)
			}
			t.Logf("%d rounds, served after %v; %+v", len(j.Rounds), took.Round(time.Second), got)
			if got.Connections > 0 || got.Up == 0 {
				t.Error("want traffic, and no reconnects")
			}
			for _, r := range j.Rounds {
				if r.Attempt > 1 || r.Accepted != 3 {
					t.Errorf("want 3 updates in the first attempt: %+v", r)
				}
			}
		})
	}
}

// An idle node transfers at most 3 MB a day, even if it keeps rejecting a release.
// Counting starts halfway through the test, because a node retries more often at first.
func TestLineThatIsIdle(t *testing.T) {
	tier.Idle.Require(t)
	idleTime := time.Duration(tier.Size(20)) * time.Minute
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T) *shopLine{
		"in order": func(t *testing.T) *shopLine { return newSite(t).foundBehindLine(300) },
		"refuses a release": func(t *testing.T) *shopLine {
			s := newSite(t)
			line := s.foundBehindLine(300)
			if err := os.MkdirAll(s.path("n1", fmt.Sprintf("release-%x.choir.new", "job"), "in the way"),
				0o700); err != nil {
				t.Fatal(err)
			}
			s.submitText("job", "schema: shop.yaml\nrounds: 1\n")
			s.watchJob("job")
			s.n1Is("cannot install releases", "cannot install")
			return line
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			line := prepare(t)
			_ = pause.For(t.Context(), idleTime/2)
			line.Set(slowline.Shape{})
			_ = pause.For(t.Context(), idleTime)
			got := line.Traffic()
			day := float64(got.Up+got.Down) * 24 / idleTime.Hours() / 1e6
			t.Logf("%.2f MB a day; %+v", day, got)
			if day == 0 || day > 3 {
				t.Error("want some traffic, and at most 3 MB a day")
			}
		})
	}
}
