//go:build linux

package live_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
)

// A second process fails to start on the same directory, or on a port that is in use.
func TestDirectoryOrPortInUse(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	for _, name := range []string{"c1", "n1"} {
		first := s.procs[name]
		s.fails(s.again(name), name, "choir: error:")
		if !first.running() {
			t.Errorf("the second %s ended the first", name)
		}
		s.procs[name] = first
	}
	for _, name := range []string{"c1", "n1"} {
		s.procs[name].stop(t)
		text := read(t, s.path(name+".yaml"))
		address := loopback.FindString(text)
		l, err := net.Listen("tcp", strings.Replace(address, "localhost", "127.0.0.1", 1))
		if err != nil {
			t.Fatal(err)
		}
		p := s.again(name)
		s.fails(p, address, "in use")
		t.Log(last(p.log.String(), 2))
		l.Close()
	}
}

// Tokens that are truncated, already used by another node, expired or meant for another role admit
// nobody.
func TestTokensThatDoNotAdmit(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	s.copyConfig("n1", "n8")
	s.copyConfig("n1", "n9")
	s.choir("token", "create", "--out", "good.token")
	whole := read(t, s.path("good.token"))

	write(t, s.path("cut.token"), whole[:len(whole)/2])
	s.fails(s.start("n9", "node", "--join-file", "cut.token", "--config", "n9.yaml"), "token")

	s.choir("token", "create", "--role", "coordinator", "--out", "role.token")
	s.fails(s.start("n9", "node", "--join-file", "role.token", "--config", "n9.yaml"), "coordinator")

	// This token expires before the node has started.
	s.choir("token", "create", "--expiry", "1ms", "--out", "old.token")
	s.fails(s.start("n9", "node", "--join-file", "old.token", "--config", "n9.yaml"), "expired")

	if err := os.WriteFile(s.path("open.token"), []byte(whole), 0o644); err != nil {
		t.Fatal(err)
	}
	s.fails(s.start("n9", "node", "--join-file", "open.token", "--config", "n9.yaml"),
		"is readable by other users", "chmod 600")

	s.start("n8", "node", "--join-file", "good.token", "--config", "n8.yaml")
	s.ready("n8")
	s.fails(s.start("n9", "node", "--join-file", "good.token", "--config", "n9.yaml"), "token")
	if list := s.choir("token", "list"); !strings.Contains(list, "incident") {
		t.Errorf("the token that came back with another key is no incident:\n%s", list)
	}
}

// copyConfig copies a node's configuration and gives it free ports.
func (s *site) copyConfig(from, to string) {
	s.t.Helper()
	text := strings.ReplaceAll(read(s.t, s.path(from+".yaml")), from, to)
	text = loopback.ReplaceAllStringFunc(text,
		func(string) string { return "127.0.0.1:" + freeport.Port(s.t) })
	write(s.t, s.path(to+".yaml"), text)
}

// A user context and a token from another federation are rejected.
func TestForeignContextAndTokenAreRefused(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	other := newSite(t)
	write(t, other.path("pass"), passphrase+"\n")
	other.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass")
	other.ready("c1")

	// An operator of the other federation connects to this one.
	path := other.path(".config", "choir", "context.yaml")
	write(t, path, strings.ReplaceAll(read(t, path), other.ports[mainPort(t)], s.ports[mainPort(t)]))
	other.refuses("does not belong to this federation", "cluster", "status")

	// A node of this federation gets the other federation's token.
	s.procs["n1"].stop(t)
	write(t, path, strings.ReplaceAll(read(t, path), s.ports[mainPort(t)], other.ports[mainPort(t)]))
	other.choir("token", "create", "--out", "n1.token")
	write(t, s.path("foreign.token"), read(t, other.path("n1.token")))
	s.fails(s.start("n1", "node", "--join-file", "foreign.token", "--config", "n1.yaml"),
		"the token is for a different federation", "use another directory")

	// Creating a second federation in the same directory fails.
	s.procs["c1"].stop(t)
	s.fails(s.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key",
		"other.key", "--passphrase-file", "pass"), "already holds the data of a coordinator",
		"without --bootstrap")
}

// mainPort is the port of c1 in deploy/local.
func mainPort(t testing.TB) string {
	t.Helper()
	m := loopback.FindStringSubmatch(addressLine.FindString(read(t, "../deploy/local/c1.yaml")))
	if m == nil {
		t.Fatal("c1.yaml has no address on loopback")
	}
	return m[2]
}

// A job that is waiting for nodes reports which ones. A job for a schema that no node has fails
// with the nodes' reason.
func TestJobsThatCannotStart(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	write(t, s.path("visits.yaml"),
		strings.Replace(read(t, s.path("shop.yaml")), "name: shop", "name: visits", 1))
	s.submit("many", map[string]string{"minimum_cohort": "50"})
	s.submit("visits", map[string]string{"schema": "visits.yaml", "duration": "3s",
		"max_attempts": "1"})
	eventually(t, tier.Timeout, "all nodes are counted", func() error {
		j, err := s.job("many")
		const want = "waits for nodes: 3 of the 3 eligible nodes are present; the minimum cohort is 50"
		if err == nil && (j.State != "queued" || j.Reason != want) {
			err = fmt.Errorf("%s: %s", j.State, j.Reason)
		}
		return err
	})
	eventually(t, tier.Timeout, "the job fails", func() error {
		j, err := s.job("visits")
		const want = "n1, n2, n3 declined: the node's data has a different schema: " +
			"the schema's name is shop, but the job expects visits"
		if err == nil && (j.State != "failed" || !strings.Contains(j.Reason, want)) {
			err = fmt.Errorf("%s: %s", j.State, j.Reason)
		}
		return err
	})
}
