//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"choir.example/internal/testutil/tier"
)

var coordinators = []string{"c1", "c2", "c3"}

const passphrase = "a passphrase that is used in tests only"

// seeds holds templates: stopped federations of three coordinators and three nodes with data. Names
// and addresses are part of a federation's state, so concurrent tests each need their own seed.
// Later tests reuse copies of it.
var seeds struct {
	mu   sync.Mutex // guards the field below
	free []*site
}

// federation returns three running coordinators and three running nodes.
func federation(t testing.TB) *site {
	t.Helper()
	s := stopped(t)
	s.startAll()
	return s
}

// stopped returns the directories of a stopped federation.
func stopped(t testing.TB) *site {
	t.Helper()
	seed := lend(t)
	s := &site{t: t, dir: t.TempDir(), ports: seed.ports, procs: map[string]*process{}, binary: choir}
	if out, err := exec.Command("cp", "-a", seed.dir+"/.", s.dir).CombinedOutput(); err != nil {
		t.Fatalf("copy: %v\n%s", err, out)
	}
	return s
}

// lend returns a seed. No other test uses its ports until this test and its processes have
// finished.
func lend(t testing.TB) *site {
	t.Helper()
	seeds.mu.Lock()
	var seed *site
	if n := len(seeds.free); n > 0 {
		seed, seeds.free = seeds.free[n-1], seeds.free[:n-1]
	}
	seeds.mu.Unlock()
	if seed == nil {
		seed = found(t)
	}
	t.Cleanup(func() {
		seeds.mu.Lock()
		defer seeds.mu.Unlock()
		seeds.free = append(seeds.free, seed)
	})
	return seed
}

// found creates a seed.
func found(t testing.TB) *site {
	t.Helper()
	s := newSite(t)
	dir, err := os.MkdirTemp(scratch, "seed-")
	if err != nil {
		t.Fatal(err)
	}
	s.foundAll()
	s.stopAll()
	if out, err := exec.Command("cp", "-a", s.dir+"/.", dir).CombinedOutput(); err != nil {
		t.Fatalf("copy: %v\n%s", err, out)
	}
	return &site{dir: dir, ports: s.ports}
}

// foundAll creates a federation of three coordinators and three nodes with data, and leaves it
// running.
func (s *site) foundAll() {
	s.t.Helper()
	s.bootstrap()
	for _, c := range coordinators[1:] {
		s.join(c)
	}
	for i, n := range []string{"n1", "n2", "n3"} {
		s.enrol(n)
		s.generate(n, i+1, 1500)
	}
}

// join adds a coordinator to the federation: it creates a token, sends the join request and
// approves it.
func (s *site) join(name string) {
	s.t.Helper()
	s.choir("token", "create", "--role", "coordinator", "--out", name+".token")
	s.start(name, "coordinator", "--join", name+".token", "--config", name+".yaml")
	s.approve(name)
	s.ready(name)
}

// approve waits for a coordinator's request and approves it.
func (s *site) approve(name string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, name+" asks to join", func() error {
		if out, errs, code := s.try("cluster", "joins"); code != 0 || !strings.Contains(out, name) {
			return errors.New(errs)
		}
		return nil
	})
	s.choir("cluster", "approve", name, "--root-key", "root.key", "--passphrase-file", "pass")
}

// enrol enrols a node and leaves it running.
func (s *site) enrol(name string) {
	s.t.Helper()
	s.choir("token", "create", "--label", "region="+name[1:], "--out", name+".token")
	s.start(name, "node", "--join-file", name+".token", "--config", name+".yaml")
	s.ready(name)
}

// generate imports synthetic data into a node.
func (s *site) generate(node string, seed, rows int) {
	s.t.Helper()
	out := fmt.Sprintf("%s-data", node)
	s.choir("data", "generate", "shop", "--seed", fmt.Sprint(seed), "--sessions", fmt.Sprint(rows),
		"--to", out)
	s.choir("data", "import", "--config", node+".yaml", "--schema", "shop.yaml",
		filepath.Join(out, "sessions.csv"))
}

// startAll starts all configured processes again, as an operator would.
func (s *site) startAll() {
	s.t.Helper()
	for _, c := range coordinators {
		s.again(c)
	}
	for _, n := range []string{"n1", "n2", "n3"} {
		s.again(n)
	}
	for _, name := range append(coordinators, "n1", "n2", "n3") {
		s.ready(name)
	}
}

// again restarts a process that is already a member of the federation.
func (s *site) again(name string) *process {
	s.t.Helper()
	command := "node"
	if strings.HasPrefix(name, "c") {
		command = "coordinator"
	}
	return s.start(name, command, "--config", name+".yaml")
}

// stopAll stops all processes of the site, nodes first, and checks that each exits with code 0.
func (s *site) stopAll() {
	s.t.Helper()
	for _, kind := range []string{"n", "c"} {
		for name, p := range s.procs {
			if strings.HasPrefix(name, kind) && p.running() {
				if code := p.stop(s.t); code != 0 {
					s.t.Errorf("%s: exit %d after SIGTERM\n%s", name, code, last(p.log.String(), 10))
				}
			}
		}
	}
}

// addressLine matches the line of a coordinator's configuration that sets its public address.
var addressLine = regexp.MustCompile(`(?m)^address:.*$`)

// healthPattern finds the health listener in a configuration.
var healthPattern = regexp.MustCompile(`(?m)^health:\s*"?([^"\s#]+)`)

// health sends a request to a process's health listener.
func (s *site) health(name, path string) (int, string, error) {
	text, err := os.ReadFile(s.path(name + ".yaml"))
	if err != nil {
		return 0, "", err
	}
	m := healthPattern.FindSubmatch(text)
	if m == nil {
		return 0, "", fmt.Errorf("%s.yaml names no health listener", name)
	}
	return get("http://" + string(m[1]) + path)
}

// client does not reuse connections, because the process may have been killed.
var client = &http.Client{Timeout: tier.Timeout,
	Transport: &http.Transport{DisableKeepAlives: true}}

// ready waits until a process reports that it is ready.
func (s *site) ready(name string) {
	s.t.Helper()
	eventually(s.t, tier.Timeout, name+" is ready", func() error {
		if !s.procs[name].running() {
			return errEnded
		}
		code, body, err := s.health(name, "/readyz")
		if err == nil && code != http.StatusOK {
			err = fmt.Errorf("%d %s", code, body)
		}
		return err
	})
}

// status runs choir cluster status.
func (s *site) status() (status, error) {
	out, errs, code := s.try("cluster", "status", "-o", "json")
	if code != 0 {
		return status{}, errors.New(errs)
	}
	return decode[status](s.t, out), nil
}

// leader waits until the cluster has a leader that all live voters follow.
func (s *site) leader() string {
	s.t.Helper()
	var name string
	eventually(s.t, tier.Timeout, "a leader", func() error {
		st, err := s.status()
		if err != nil {
			return err
		}
		if name = st.Leader; name == "" || s.procs[name] == nil || !s.procs[name].running() {
			return fmt.Errorf("%q leads", name)
		}
		return nil
	})
	return name
}

// only creates a context with the address of a single coordinator, and returns its directory.
func (s *site) only(name string) string {
	s.t.Helper()
	context := s.path("only-" + name)
	if out, err := exec.Command("cp", "-a", s.path(".config", "choir"),
		context).CombinedOutput(); err != nil {
		s.t.Fatalf("copy: %v\n%s", err, out)
	}
	file := filepath.Join(context, "context.yaml")
	text, _, _ := strings.Cut(read(s.t, file), "addresses:")
	_, address, _ := strings.Cut(addressLine.FindString(read(s.t, s.path(name+".yaml"))), ":")
	write(s.t, file, text+"addresses: ["+strings.TrimSpace(address)+"]\n")
	return context
}

// submit writes a job file based on deploy/local/job.yaml with some keys changed, and submits it.
func (s *site) submit(name string, keys map[string]string) {
	s.t.Helper()
	text, err := os.ReadFile(s.path("job.yaml"))
	if err != nil {
		s.t.Fatal(err)
	}
	// Tests of disks, memory and uploads rely on full-size updates. Every version supports this
	// key, and a job that sets it gets no codec.
	all := map[string]string{"name": name, "compression": "{range: 4}",
		"privacy": "{updates: plain}"}
	for k, v := range keys {
		all[k] = v
	}
	body := string(text)
	for k, v := range all {
		line := regexp.MustCompile(`(?m)^#?\s?` + k + `:.*$`)
		if at := line.FindStringIndex(body); at != nil {
			body = body[:at[0]] + k + ": " + v + body[at[1]:]
		} else {
			body += "\n" + k + ": " + v + "\n"
		}
	}
	write(s.t, s.path(name+".job.yaml"), body)
	s.choir("job", "submit", name+".job.yaml")
}

// nodes lists the enrolled nodes n1, n2, ….
func (s *site) nodes() (names []string) {
	for {
		name := fmt.Sprint("n", len(names)+1)
		if _, err := os.Stat(s.path(name, "spool")); err != nil {
			return names
		}
		names = append(names, name)
	}
}

// spooled returns the newest round for which a node has sent, or is sending, an update that has no
// response yet.
func (s *site) spooled(job string) (newest uint64) {
	for _, n := range s.nodes() {
		files, _ := os.ReadDir(s.path(n, "spool")) // the directory may not exist yet
		for _, f := range files {
			var round, attempt uint64
			if _, err := fmt.Sscanf(f.Name(), fmt.Sprintf("%x.%%d.%%d", job), &round, &attempt); err == nil {
				newest = max(newest, round)
			}
		}
	}
	return newest
}

// recounted exports and verifies the audit log and compares it with the nodes' receipts.
func (s *site) recounted() tally {
	s.t.Helper()
	_ = os.Remove(s.path("run.bundle")) // left by an earlier recount
	s.choir("audit", "export", "run.bundle")
	root := strings.Fields(regexp.MustCompile(`(?m)^root:.*$`).FindString(read(s.t,
		s.path(".config", "choir", "context.yaml"))))[1]
	s.choir("audit", "verify", "run.bundle", "--root", root)
	nodes := map[string][]sent{}
	for _, n := range s.nodes() {
		nodes[n] = s.sent(n)
	}
	return recount(records(s.t, s.path("run.bundle")), nodes)
}

// sent returns the updates that a node reports having sent.
func (s *site) sent(node string) []sent {
	s.t.Helper()
	return decode[struct{ Sent []sent }](s.t,
		s.choir("node", "status", "--config", node+".yaml", "-o", "json")).Sent
}

func read(t testing.TB, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// get sends a GET request to a listener on loopback.
func get(url string) (int, string, error) {
	r, err := client.Get(url)
	if err != nil {
		return 0, "", err
	}
	defer r.Body.Close()
	b, err := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	return r.StatusCode, string(b), err
}
