//go:build linux

package live_test

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/freeport"
	"choir.example/internal/pause"
	"choir.example/internal/slowline"
)

var slowLines = flag.Bool("lines", false, "train over slow lines, which takes five minutes")

// bootstrap starts a federation of one coordinator.
func (s *site) bootstrap() {
	write(s.t, s.path("pass"), passphrase+"\n")
	s.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass")
	s.ready("c1")
}

// behindLine starts a coordinator and two nodes, and returns the line of n1.
func behindLine(t *testing.T) (*site, *slowline.Line) {
	if !*slowLines {
		t.Skip("-lines is not set")
	}
	t.Parallel()
	s, line, inner := newSite(t), &slowline.Line{}, freeport.Address(t)
	config, err := os.ReadFile(s.path("c1.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, s.path("c1.yaml"), string(config)+"\nlisten: "+inner+"\n")
	relay, err := net.Listen("tcp", s.move("127.0.0.1:7101"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = relay.Close() })
	var node atomic.Int64
	go func() {
		for near, err := relay.Accept(); err == nil; near, err = relay.Accept() {
			far, err := net.Dial("tcp", inner)
			switch {
			case err != nil:
				_ = near.Close()
			case owns(node.Load(), near):
				go line.Carry(near, far)
			default:
				go new(slowline.Line).Carry(near, far)
			}
		}
	}()
	s.bootstrap()
	s.choir("token", "create", "--out", "n1.token")
	node.Store(int64(s.start("n1", "node", "--join-file", "n1.token", "--config", "n1.yaml").cmd.Process.Pid))
	s.ready("n1")
	s.enrol("n2")
	s.generate("n1", 1, 300)
	s.generate("n2", 2, 300)
	return s, line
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

// watchJob waits for a job's end, and returns what job watch printed.
func (s *site) watchJob(name string) string {
	p := s.start("watch", "job", "watch", name)
	if code := p.wait(s.t, 20*time.Minute); code != 0 {
		s.t.Fatalf("job watch: exit %d", code)
	}
	return p.log.String()
}

func TestLineThatIsCut(t *testing.T) {
	s, line := behindLine(t)
	line.Set(slowline.Shape{Up: 256, Down: 8000, RoundTrip: 300 * time.Millisecond})
	go func() {
		for pause.For(t.Context(), 25*time.Second) == nil {
			line.Cut(0)
		}
	}()
	began := time.Now()
	s.submitText("job", "schema: shop.yaml\nrounds: 1\npublish: none\n"+
		"architecture: {name: mlp, hidden: [1000, 1000]}\n")
	said := s.watchJob("job")
	took, got := time.Since(began), line.Traffic()
	update := decode[struct{ Sent []struct{ Bytes int } }](t,
		s.choir("node", "status", "--config", "n1.yaml", "-o", "json")).Sent[1].Bytes
	times, bytes := took.Seconds()/slowline.Time(update, 256).Seconds(), float64(got.Up)/float64(update)
	t.Logf("%supdate of %d bytes: the job took %v, %.2f times the line's time for it, and %.2f times its "+
		"bytes; %+v", said, update, took.Round(time.Second), times, bytes, got)
	if times > 1.3 || bytes > 1.3 || !strings.Contains(said, "waits for n1: uploading") {
		t.Error("want at most 1.3 times each, and the slow node's name")
	}
}

func TestLineThatIsSlow(t *testing.T) {
	s, line := behindLine(t)
	line.Set(slowline.Shape{Up: 64, Down: 64, RoundTrip: 1500 * time.Millisecond})
	began := time.Now()
	s.submitText("job", "schema: shop.yaml\n")
	said := s.watchJob("job")
	eventually(t, time.Minute, "n1 serves the release", func() error {
		code, body, err := get("http://" + s.move("127.0.0.1:8080") + "/v2/models/job")
		if err == nil && code != 200 {
			err = errors.New(body)
		}
		return err
	})
	got := line.Traffic()
	t.Logf("served after %v; %+v", time.Since(began).Round(time.Second), got)
	if got.Connections > 0 || got.Up == 0 || strings.Contains(said, "abandoned") {
		t.Errorf("want no reconnects and no abandoned attempts:\n%s", said)
	}
}
