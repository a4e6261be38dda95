//go:build linux

package live_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

// chain is a directory for choir up, with two shops whose rows have no key.
type chain struct {
	t   *testing.T
	dir string
}

const chainRows = 2000

func newChain(t *testing.T) chain {
	trackSources(t)
	rows := "price,category,returned\n"
	for i := range chainRows {
		rows += fmt.Sprintf("%d.%d,%s,%t\n", i*37%190, i, []string{"shoes", "bags"}[i%2],
			(i%2 == 0) != (i%7 == 0))
	}
	c := chain{t, t.TempDir()}
	for name, text := range map[string]string{
		"rows.csv":   rows,
		"shops.yaml": "shops: [{name: north, file: rows.csv}, {name: south, file: rows.csv}]",
		"job.yaml": "{name: returned, schema: schema.yaml, rounds: 2, every: 24h, " +
			"privacy: {updates: plain}}",
		"schema.yaml": `{name: orders, unit: order, label: returned, columns: [
  {name: price, kind: numeric, max: 200},
  {name: category, kind: category, categories: [bags, shoes]},
  {name: returned, kind: boolean, required: true}]}`,
	} {
		if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c chain) env() []string { return []string{"HOME=" + c.dir} }

// start starts choir up with the given binary, and writes its summary to a file.
func (c chain) start(binary string) *process {
	_ = os.Remove(filepath.Join(c.dir, "summary")) // does not exist on the first start
	return spawn(c.t, "up", c.dir, c.env(), "/bin/sh", "-c", `exec "$0" up -o json > summary`, binary)
}

type upSummary struct {
	Coordinator string
	Nodes       []struct {
		Name, URL     string
		Rows, Release int
	}
}

// serves waits for the summary, and checks that each node has its rows exactly once and serves a
// release.
func (c chain) serves() (s upSummary) {
	c.t.Helper()
	eventually(c.t, tier.Timeout, "the summary", func() error {
		text, _ := os.ReadFile(filepath.Join(c.dir, "summary"))
		return json.Unmarshal(text, &s)
	})
	for _, n := range s.Nodes {
		if n.Rows != chainRows || n.Release == 0 {
			c.t.Fatalf("node %s has %d rows, and serves release %d", n.Name, n.Rows, n.Release)
		}
	}
	return s
}

// says repeats a command until its output contains text the given number of times.
func (c chain) says(binary, command, text string, times int) {
	c.t.Helper()
	eventually(c.t, tier.Timeout, command, func() error {
		out, errs, code := run(c.dir, c.env(), "", append([]string{binary},
			strings.Fields(command)...)...)
		if code != 0 || strings.Count(out, text) != times {
			return fmt.Errorf("want %q %d times in:\n%s%s", text, times, out, errs)
		}
		return nil
	})
}

// verifies checks the audit log.
func (c chain) verifies(binary string) {
	c.t.Helper()
	c.says(binary, "audit export log.bundle", "verify it with", 1)
	context := read(c.t, filepath.Join(c.dir, "context", "context.yaml"))
	root := regexp.MustCompile(`root: (\w+)`).FindStringSubmatch(context)[1]
	c.says(binary, "audit verify log.bundle --root "+root, "1 of 1 coordinators signed", 1)
}

// The first start of choir up is killed shortly after each of its files appears.
func TestUpGoesOnAfterKills(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.Of(t), 0))
	for range tier.Size(1) {
		c := newChain(t)
		for _, file := range []string{".gitignore", "coordinator.yaml", "root.passphrase", "root.key",
			"context/operator.key", "coordinator/raft.db", "coordinator/identity", "up.json",
			"nodes/north/keys", "nodes/north/identity", "nodes/south/identity", "nodes/south/node.sock",
			"nodes/south/node.sock", "nodes/south/sent.log"} {
			path := filepath.Join(c.dir, file)
			longest := 3 * time.Millisecond
			if strings.HasSuffix(file, ".sock") { // the imports and the job come after the socket
				longest = 150 * time.Millisecond
				_ = os.Remove(path) // left behind by a killed node
			}
			up := c.start(choir)
			for end := time.Now().Add(tier.Timeout); ; time.Sleep(200 * time.Microsecond) {
				if _, err := os.Lstat(path); err == nil {
					break
				} else if !up.running() || time.Now().After(end) {
					t.Fatalf("%s does not appear", file)
				}
			}
			time.Sleep(time.Duration(rng.Int64N(int64(longest))))
			up.kill()
		}
		up := c.start(choir)
		c.serves()
		c.says(choir, "job list -o json", `"state"`, 1)
		c.says(choir, "cluster nodes", "present", 2)
		c.verifies(choir)
		up.stop(t)
	}
}

// After more than a year, all certificates except the coordinator's have expired, and other
// programs have taken all the ports.
func TestUpAfterAYear(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	c := newChain(t)
	up := c.start(choir)
	before := c.serves()
	up.stop(t)
	for _, address := range []string{before.Coordinator, before.Nodes[0].URL, before.Nodes[1].URL} {
		if l, err := net.Listen("tcp", strings.TrimPrefix(address, "http://")); err == nil {
			defer l.Close() // if Listen fails, the port is already taken
		}
	}
	later := skewed(t, 400*day)
	up = c.start(later)
	after := c.serves()
	if after.Coordinator == before.Coordinator || after.Nodes[0].URL == before.Nodes[0].URL {
		t.Errorf("the ports have stayed: %+v", after)
	}
	c.says(later, "predict returned --node south price=80", "probability", 1)
	c.says(later, "job show returned -o json", // the job has run again
		`"next":"`+time.Now().Add(401*day).UTC().Format("2006-01"), 1)
	c.says(later, "cluster nodes", "present", 2)
	c.verifies(later)
	up.stop(t)
}
