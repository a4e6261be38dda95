//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/program"
	"choir.example/internal/testutil/tier"
)

// The commands of docs/how-to/kubernetes.md start the objects of deploy/kubernetes, train a release
// and replace a lost volume. The containers run as processes with their commands, files, users and
// probes.
func TestKubernetes(t *testing.T) {
	tier.Deploy.Require(t)
	if os.Geteuid() != 0 {
		tier.Unsupported(t, "needs root, to start containers' commands as their users")
	}
	s := newSite(t)
	move := elsewhere(s)
	c := newCluster(t, move)
	script := "set -eu -o pipefail\n"
	for _, m := range block.FindAllStringSubmatch(read(t, "../docs/how-to/kubernetes.md"), -1) {
		script += move(m[1])
	}
	write(t, s.path("kubernetes.sh"), script)
	p := spawn(t, "kubernetes", s.dir, c.operator(s), "bash", "-x", "kubernetes.sh")
	if code := p.wait(t, tier.Timeout); code != 0 {
		t.Fatalf("the commands ended with exit code %d", code)
	}
	if said := p.log.String(); !strings.Contains(said, "published as release 1") {
		t.Error("no release was published")
	}
	c.again()
	c.withoutCoordinators()
}

// elsewhere returns a function that replaces the ports in the documents with free ports.
func elsewhere(s *site) func(string) string {
	var pairs []string
	for _, port := range []string{"7101", "9101", "9301", "8080", "9201"} {
		pairs = append(pairs, port, strings.TrimPrefix(s.move("127.0.0.1:"+port), "127.0.0.1:"))
	}
	return strings.NewReplacer(pairs...).Replace
}

// operator prepares the machine on which the operator types the commands, and returns its
// environment. choir uses the hosts file through a proxy.
func (c *cluster) operator(s *site) []string {
	c.t.Helper()
	deploy, err := filepath.Abs("../deploy")
	bin, hosts := s.path("bin"), s.path("hosts")
	err = errors.Join(err, os.Symlink(deploy, s.path("deploy")), os.Mkdir(bin, 0o755),
		program.Write(filepath.Join(bin, "kubectl"), fmt.Sprintf(kubectl, c.serve())),
		program.Write(filepath.Join(bin, "sudo"), "#!/bin/sh\ncat >> "+hosts+"\n")) // for tee -a /etc/hosts
	if err != nil {
		c.t.Fatal(err)
	}
	proxy := httptest.NewServer(lookup(hosts))
	c.t.Cleanup(proxy.Close)
	return append(s.env(), "HTTPS_PROXY="+proxy.URL,
		"PATH="+bin+":"+filepath.Dir(choir)+":"+os.Getenv("PATH"))
}

// again deletes the tokens and restarts every pod. This must work because the containers run the
// same commands at each start.
func (c *cluster) again() {
	c.t.Helper()
	delete(c.secrets, "coordinator-tokens")
	delete(c.secrets, "node-token")
	for name, p := range maps.Clone(c.pods) {
		controller, _, _ := strings.Cut(name, "-")
		if err := errors.Join(c.restart(name), c.ready(controller)); err != nil {
			c.t.Errorf("pod %s starts again: %v", name, err)
		}
		if code := p.process.cmd.ProcessState.ExitCode(); code != 0 {
			c.t.Errorf("pod %s ended with exit code %d", name, code)
		}
	}
}

// withoutCoordinators checks that nodes that are not ready still pass all probes and serve
// predictions.
func (c *cluster) withoutCoordinators() {
	c.t.Helper()
	var nodes []*pod
	for name, p := range c.pods {
		if strings.HasPrefix(name, "node-") {
			nodes = append(nodes, p)
		} else {
			p.process.kill()
		}
	}
	if len(nodes) == 0 {
		c.t.Fatal("no node runs")
	}
	predict := strings.Fields("/choir predict purchase hour=9 device=mobile source=advert " +
		"category=music favourite=false price=80 discount=false rating=2.5 usual_spend=30 visits=0 " +
		"pages=2 seconds=35")
	for _, p := range nodes {
		eventually(c.t, tier.Timeout, p.name+" is not ready", func() error {
			if out, _ := p.exec("/choir", "node", "ready"); !strings.Contains(out, "is not ready") {
				return errors.New(out)
			}
			return nil
		})
		if err := p.ready(); err != nil {
			c.t.Error(err)
		}
		eventually(c.t, tier.Timeout, p.name+" predicts", func() error {
			if out, err := p.exec(predict...); err != nil {
				return errors.New(out)
			}
			return nil
		})
	}
}
