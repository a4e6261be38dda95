//go:build linux

package live_test

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

func memoryRows() int { return tier.Size(1_000_000) }

// A node with "memory: 64MiB" stays within that limit from the import to its local comparison. Its
// rounds take at most twice as long as those of a node that keeps its examples in memory. Both
// nodes train on all rows.
func TestMemory(t *testing.T) {
	tier.Scale.Require(t)
	peak, streamed := lifeOfANode(t, "memory: 64MiB", `"alone"`)
	_, held := lifeOfANode(t, "# default memory", `"others"`)
	t.Logf("%d rows: %.1f MiB; a round takes %.2f times the processor time in memory", memoryRows(),
		float64(peak)/(1<<20), streamed.Seconds()/held.Seconds())
	if peak > 64<<20 || streamed > 2*held {
		t.Error("want at most 64 MiB, and twice the time")
	}
}

// A node with "memory: 64MiB" stays within that limit while another node trains models for it to
// serve: one that is too large, one that fits, and a successor that is loaded alongside the one
// that fits.
func TestMemoryOfServedModels(t *testing.T) {
	tier.Scale.Require(t)
	s := newSite(t)
	write(t, s.path("pass"), "a phrase for a trial\n")
	write(t, s.path("c.yaml"), s.move("name: c\ncluster: shop\ndir: c\naddress: 127.0.0.1:7001\n"))
	defer s.start("c", "coordinator", "--bootstrap", "--config", "c.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass").kill()
	s.manyRows("few.csv", 100)
	node := func(name, keys string) *process {
		write(t, s.path(name+".yaml"), s.move(fmt.Sprintf("name: %s\ndir: %[1]s\n%s\n", name, keys)))
		s.until(tier.Timeout, "", "token", "create", "--out", name+".token")
		p := s.start(name, "node", "--join-file", name+".token", "--config", name+".yaml")
		eventually(t, tier.Timeout, "the node runs", func() error {
			_, err := os.Stat(s.path(name, "node.sock"))
			return err
		})
		s.choir("data", "import", "--config", name+".yaml", "--schema", "some/shop.yaml", "few.csv")
		return p
	}
	defer node("large", "http: 127.0.0.1:8082\nmodels: [none]").kill()
	small := node("small", "http: 127.0.0.1:8081\nmemory: 64MiB\nserve_worse: true")
	defer small.kill()
	g := watch(small.cmd.Process.Pid)
	defer g.stop()
	for i, c := range []struct {
		model   string
		width   int
		version uint64
	}{{"big", 5500, 0}, {"fit", 1200, 1}, {"fit", 1200, 2}} {
		job := fmt.Sprint("job", i)
		write(t, s.path("job.yaml"), fmt.Sprintf("name: %s\nmodel: %s\nschema: some/shop.yaml\n"+
			"privacy: {updates: plain}\nrounds: 1\nminimum_cohort: 1\nseed: %d\nlocal: "+
			"{learning_rate: 0.01}\narchitecture: {name: mlp, hidden: [%d, %[4]d]}\n", job, c.model,
			i+1, c.width))
		s.choir("job", "submit", "job.yaml")
		if p := s.start("watch", "job", "watch", job); p.wait(t, 5*time.Minute) != 0 {
			t.Fatal(p.log)
		}
		if c.version == 0 {
			s.until(tier.Timeout, "release 1 of big", "node", "status", "--config", "small.yaml")
		}
		s.serves("small", c.model, c.version)
		peak := g.peak()
		t.Logf("two layers of %d, serves release %d: %.1f MiB", c.width, s.served("small", c.model),
			float64(peak)/(1<<20))
		if peak > 64<<20 {
			t.Error("want at most 64 MiB")
		}
	}
}

// lifeOfANode returns a node's peak anonymous memory, and its CPU time per round. The node runs
// until its status contains the key given by last.
func lifeOfANode(t *testing.T, key, last string) (peak int64, round time.Duration) {
	const patience = time.Hour
	s := newSite(t)
	write(t, s.path("pass"), "a phrase for a trial\n")
	write(t, s.path("c.yaml"), s.move("name: c\ncluster: shop\ndir: c\naddress: 127.0.0.1:7001\n"))
	write(t, s.path("n.yaml"), s.move(fmt.Sprintf("name: n\ndir: n\nhttp: 127.0.0.1:8081\n"+
		"round_rows: %d\n%s\n", memoryRows(), key)))
	write(t, s.path("job.yaml"), "name: purchase\nschema: some/shop.yaml\nrounds: 4\n"+
		"minimum_cohort: 1\nduration: 1h\n"+plainUnlessSet(tier.Setting("JOB"))+"\n")
	s.manyRows("many.csv", memoryRows())
	defer os.Remove(s.path("many.csv"))
	defer s.start("c", "coordinator", "--bootstrap", "--config", "c.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass").kill()
	s.until(tier.Timeout, "", "token", "create", "--out", "n.token")
	n := s.start("n", "node", "--join-file", "n.token", "--config", "n.yaml")
	defer n.kill()
	g := watch(n.cmd.Process.Pid)
	defer g.stop()
	stage := func(name string) {
		limit := g.peak()
		peak = max(peak, limit)
		t.Logf("%s: %s: %.1f MiB", key, name, float64(limit)/(1<<20))
	}
	eventually(t, tier.Timeout, "the node runs", func() error {
		_, err := os.Stat(s.path("n", "node.sock"))
		return err
	})
	stage("start")
	p := s.start("import", "data", "import", "--config", "n.yaml", "--schema", "some/shop.yaml",
		"many.csv")
	if p.wait(t, patience) != 0 {
		t.Fatal(p.log)
	}
	stage("import")
	s.choir("job", "submit", "job.yaml")
	if p := s.start("watch", "job", "watch", "purchase"); p.wait(t, patience) != 0 {
		t.Fatal(p.log)
	}
	stage("statistics, rounds and evaluation")
	status := s.until(patience, last, "node", "status", "--config", "n.yaml", "-o", "json")
	stage("release and comparison, up to " + last)
	return peak, g.roundIn(t, status)
}

// until repeats a command until it succeeds and prints a text.
func (s *site) until(atMost time.Duration, text string, args ...string) (out string) {
	eventually(s.t, atMost, strings.Join(args, " "), func() error {
		var errs string
		var code int
		if out, errs, code = s.try(args...); code != 0 || !strings.Contains(out, text) {
			time.Sleep(time.Second) // each poll costs the node CPU time
			return fmt.Errorf("exit %d: %s%s", code, out, errs)
		}
		return nil
	})
	return out
}

// manyRows repeats a synthetic shop's rows until the file has the given number of rows.
func (s *site) manyRows(name string, rows int) {
	s.choir("data", "generate", "shop", "--seed", "9", "--sessions", "50000", "--to", "some")
	lines := slices.Collect(strings.Lines(read(s.t, s.path("some", "sessions.csv"))))
	f, err := os.Create(s.path(name))
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()
	_, err = f.WriteString(lines[0])
	for lines = lines[1:]; rows > 0 && err == nil; rows -= len(lines) {
		_, err = f.WriteString(strings.Join(lines[:min(rows, len(lines))], ""))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// gauge samples a process's anonymous memory and CPU time, because Linux does not record the peak
// of anonymous memory.
type gauge struct {
	stop func()

	mu    sync.Mutex // guards the fields below
	limit int64
	times []time.Time
	used  []time.Duration
}

var rssAnon = regexp.MustCompile(`RssAnon:\s*(\d+)`)

func watch(pid int) *gauge {
	done, ended := make(chan struct{}), make(chan struct{})
	g := &gauge{stop: func() { close(done); <-ended }}
	go func() {
		defer close(ended)
		for tick := time.Tick(10 * time.Millisecond); ; {
			select {
			case <-done:
				return
			case <-tick:
				g.sample(pid)
			}
		}
	}()
	return g
}

func (g *gauge) sample(pid int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	anon := rssAnon.FindSubmatch(status)
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if anon == nil || len(fields) < 13 {
		return // the process has exited
	}
	number := func(b []byte) int64 { n, _ := strconv.ParseInt(string(b), 10, 64); return n }
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit, g.times = max(g.limit, number(anon[1])<<10), append(g.times, time.Now())
	g.used = append(g.used, time.Duration(number(fields[11])+number(fields[12]))*10*time.Millisecond)
}

// peak returns the peak memory since the last call.
func (g *gauge) peak() (limit int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	limit, g.limit = g.limit, 0
	return limit
}

// roundIn returns the mean CPU time between consecutive training updates in a node's status. This
// excludes the first round, in which a node loads its data into memory.
func (g *gauge) roundIn(t *testing.T, status string) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	var at []int
	for _, sent := range decode[struct {
		Sent []struct {
			Kind string
			Time time.Time
		}
	}](t, status).Sent {
		if sent.Kind == "train" {
			i, _ := slices.BinarySearchFunc(g.times, sent.Time, time.Time.Compare)
			at = append(at, min(i, len(g.times)-1))
		}
	}
	if len(at) < 2 {
		t.Fatalf("%d training rounds:\n%s", len(at), status)
	}
	from, to, rounds := at[0], at[len(at)-1], time.Duration(len(at)-1)
	t.Logf("a round: %v of processor time, %v in all", (g.used[to]-g.used[from])/rounds,
		(g.times[to].Sub(g.times[from]) / rounds).Round(time.Millisecond))
	return (g.used[to] - g.used[from]) / rounds
}
