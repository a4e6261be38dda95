//go:build linux

package live_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// request matches the commands on an example's page that request a prediction, up to a comment or
// the end of the block.
var request = regexp.MustCompile("(?ms)^(choir predict [^\n]*|curl .*?)\n```$")

// Each shop example trains on its sample in a federation of real processes, and serves the
// prediction requests on its page. The job has only one round, so its quality gates are disabled.
func TestShopExamples(t *testing.T) {
	tier.Guides.Require(t)
	for name, answer := range map[string]string{"purchase": "probability", "questions": "label",
		"risk": "alert", "delivery": `"window","datatype":"FP64","shape":[2,2]`,
		"recommend": "22699"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.example(name)
			s.choir("job", "submit", "job.yaml")
			s.ended(name, tier.Timeout)
			eventually(t, tier.Timeout, "n1 serves the release", func() error {
				if _, errs, code := s.try("predict", "--config", "n1.yaml", name); code != 0 &&
					strings.Contains(errs, "no model") {
					return fmt.Errorf("%s", errs)
				}
				return nil
			})
			var said strings.Builder
			asked := request.FindAllStringSubmatch(read(t, s.path("README.md")), -1)
			for _, m := range asked {
				env := append(s.env(), "CHOIR_NODE="+s.path("n1.yaml"))
				out, errs, code := run(s.dir, env, "", "bash", "-c", s.move(strings.ReplaceAll(m[1], "localhost", "127.0.0.1")))
				if code != 0 || strings.Contains(errs, "warning") {
					t.Errorf("%s: exit %d\n%s", m[1], code, errs)
				}
				said.WriteString(out)
			}
			if !strings.Contains(said.String(), answer) {
				t.Errorf("the answers to %d questions lack %s:\n%s", len(asked), answer, &said)
			}
		})
	}
}

// example starts a coordinator and three nodes that each have a third of an example's sample.
func (s *site) example(name string) {
	s.t.Helper()
	files, err := filepath.Glob(filepath.Join("..", "examples", "shop", name, "*"))
	if err != nil || len(files) < 4 {
		s.t.Fatalf("files of %s: %q, %v", name, files, err)
	}
	for _, f := range files {
		write(s.t, s.path(filepath.Base(f)), read(s.t, f))
	}
	job := regexp.MustCompile(`(?m)^rounds:.*$`).ReplaceAllString(read(s.t, s.path("job.yaml")),
		"rounds: 1\nstudent_rows: 200\ngate_int8: 1\ngate_pruned: 1")
	job = regexp.MustCompile(`(?m)^gate_student:.*$`).ReplaceAllString(job, "")
	write(s.t, s.path("job.yaml"), job+"gate_student: 1\n")
	// the model trains for only one round
	write(s.t, s.path("n1.yaml"), read(s.t, s.path("n1.yaml"))+"\nserve_worse: true\n")
	write(s.t, s.path("pass"), passphrase+"\n")
	s.start("c1", "coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key",
		"--passphrase-file", "pass")
	s.ready("c1")
	header, rows, _ := strings.Cut(read(s.t, s.path("sample.csv")), "\n")
	lineAfter := func(at int) int { return at + strings.Index(rows[at:], "\n") + 1 }
	second, third := lineAfter(len(rows)/3), lineAfter(2*len(rows)/3)
	for node, part := range map[string]string{"n1": rows[:second], "n2": rows[second:third],
		"n3": rows[third:]} {
		s.enrol(node)
		write(s.t, s.path(node+".csv"), header+"\n"+part)
		s.choir("data", "import", "--config", node+".yaml", "--schema", "schema.yaml", node+".csv")
	}
}
