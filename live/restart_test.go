//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// small returns the keys of a job whose rounds take less than two seconds.
func small(rounds int) map[string]string {
	return map[string]string{"rounds": fmt.Sprint(rounds), "architecture": "{name: mlp, hidden: [32]}",
		"local": "{epochs: 1}", "student_rows": "2000", "student_epochs": "2", "duration": "20s"}
}

// uploading waits until a node sends an update of a job.
func (s *site) uploading(job string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, "an update leaves", func() error {
		if s.spooled(job) > 0 {
			return nil
		}
		return errors.New("none")
	})
}

// exact checks that every update with a receipt is counted exactly once.
func (s *site) exact(job string) tally {
	s.t.Helper()
	s.nothingWaits(job)
	got := s.recounted()
	if got.lost+got.twice+len(got.problems) > 0 || got.receipts != got.counted || got.receipts == 0 {
		s.t.Errorf("the recount: %+v", got)
	}
	return got
}

// All processes are killed at once in the middle of a round and started again with the same
// commands.
func TestAllProcessesKilledAtOnce(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	s.submit("again", small(6))
	s.uploading("again")
	for _, p := range s.procs {
		go p.kill()
	}
	for _, p := range s.procs {
		<-p.done
	}
	s.startAll()
	s.ended("again", tier.Timeout)
	s.exact("again")
}

// A node that is killed during an upload and during an import resumes where it stopped. The import
// is atomic.
func TestNodeKilledDuringUploadAndImport(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	s.submit("again", small(6))
	eventually(t, tier.Timeout, "n1 uploads", func() error {
		if files, _ := os.ReadDir(s.path("n1", "spool")); len(files) == 0 {
			return errors.New("nothing is spooled")
		}
		return nil
	})
	s.procs["n1"].kill()
	s.again("n1")
	s.ready("n1")
	s.ended("again", tier.Timeout)
	s.exact("again")

	before := s.examples("n1")
	s.choir("data", "generate", "shop", "--seed", "77", "--sessions", "20000", "--to", "more")
	file := filepath.Join("more", "sessions.csv")
	importing := spawn(t, "import", s.dir, s.env(), choir, "data", "import", "--config", "n1.yaml",
		"--schema", "shop.yaml", file)
	time.AfterFunc(150*time.Millisecond, s.procs["n1"].kill) // in the middle of the import
	if code := importing.wait(t, tier.Timeout); code == 0 {
		t.Log("the import was faster than the kill")
	}
	<-s.procs["n1"].done
	s.again("n1")
	s.ready("n1")
	if got := s.examples("n1"); got != before && got != before+20000 {
		t.Errorf("n1 holds %d examples after the kill, want %d or %d: an import happens or it does not",
			got, before, before+20000)
	}
	s.choir("data", "import", "--config", "n1.yaml", "--schema", "shop.yaml", file)
	if got := s.examples("n1"); got != before+20000 {
		t.Errorf("n1 holds %d examples after the second import, want %d", got, before+20000)
	}
}

// examples returns the number of a node's examples.
func (s *site) examples(node string) int {
	s.t.Helper()
	list := decode[struct {
		Imports []struct {
			Rows int
		}
	}](s.t, s.choir("data", "list", "--config", node+".yaml", "-o", "json"))
	n := 0
	for _, f := range list.Imports {
		n += f.Rows
	}
	return n
}

// After SIGTERM, the leader exits with code 0, another coordinator takes over immediately, and the
// job continues.
func TestGracefulStop(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	s.submit("again", small(8))
	victim := s.leader()
	s.uploading("again")
	start := time.Now()
	if code := s.procs[victim].stop(t); code != 0 {
		t.Errorf("%s: exit %d after SIGTERM\n%s", victim, code, last(s.procs[victim].log.String(), 10))
	}
	stopped := time.Since(start)
	tier.Limits.Within(t, "stopping", stopped, 30*time.Second)
	next := s.leader()
	t.Logf("%s stopped after %v, %s leads after %v", victim, stopped.Round(time.Millisecond), next,
		time.Since(start).Round(time.Millisecond))
	s.ended("again", tier.Timeout)
	for name, p := range s.procs {
		if p.running() {
			if code := p.stop(t); code != 0 {
				t.Errorf("%s: exit %d after SIGTERM\n%s", name, code, last(p.log.String(), 10))
			}
		}
	}
	s.startAll()
	s.exact("again")
}

// A coordinator that lost its disk is removed, joins again with an empty directory, and counts
// towards the majority.
func TestLostDisk(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	s := federation(t)
	s.submit("first", small(2))
	s.ended("first", tier.Timeout)
	s.procs["c3"].kill()
	if err := os.RemoveAll(s.path("c3")); err != nil {
		t.Fatal(err)
	}
	// The coordinator cannot start with its old configuration, and reports why.
	p := s.again("c3")
	if code := p.wait(t, tier.Timeout); code != 1 || !strings.Contains(p.log.String(), "--join") {
		t.Errorf("without its disk c3 exits with %d and says\n%s", code, p.log)
	}
	s.choir("cluster", "remove", "c3", "--yes")
	_ = os.Remove(s.path("c3.token")) // left from its first join
	s.join("c3")
	// Without c1, the majority needs c3, which must have the data for the next job.
	s.procs["c1"].kill()
	s.submit("second", small(2))
	s.ended("second", tier.Timeout)
	s.again("c1")
	s.ready("c1")
	s.exact("second")
}

// Any two of three coordinators keep working, even after a cold start.
func TestTwoOfThreeCoordinatorsStart(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, absent := range coordinators {
		t.Run("without "+absent, func(t *testing.T) {
			s := stopped(t)
			for _, c := range coordinators {
				if c != absent {
					s.again(c)
				}
			}
			for _, c := range coordinators {
				if c != absent {
					s.ready(c)
				}
			}
			s.choir("token", "create", "--out", "new.token") // requires a commit
		})
	}
}
