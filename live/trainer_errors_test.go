//go:build linux

package live_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

const brokenTrainer = `
import choir
@choir.trainer
def train(model, rows, task):
    raise ValueError(f"\x1b[2Jcustomer-{task.node}: column age is missing " + "x" * 1000)
choir.serve({"w": [0]})
`

// Only n1 shares its trainer's output: n2 uses the default, and n3 sends no metrics. Operators can
// read the output from every coordinator. Nobody else can, and it is never stored.
func TestTrainerSharesErrors(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	s := newSite(t)
	command, _ := python.Trainer(t, s.dir, "json", brokenTrainer)
	s.bootstrap()
	for _, c := range coordinators[1:] {
		s.join(c)
	}
	for i, keys := range []string{", share_errors: true}", "}",
		", share_errors: true}\nreport: false"} {
		name := fmt.Sprint("n", i+1)
		write(t, s.path(name+".yaml"), fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: \"\"\npoll: 1s\n"+
			"health: 127.0.0.1:%s\ntrainer: {command: [%s, train.py]%s\n",
			name, freeport.Port(t), command[0], keys))
		s.enrol(name)
	}
	lacks := func(what, text string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if strings.Contains(text, part) {
				t.Errorf("%s has %q:\n%s", what, part, text)
			}
		}
	}
	secret := []string{"customer-", "column age"}
	fail := func(job string) {
		s.submitText(job, external+"rounds: 1\ngoal: 3\nminimum_cohort: 1\nmax_attempts: 2\n")
		out, errs, _ := s.try("job", "watch", job)
		lacks("job watch", out+errs, secret...)
	}
	fail("plain")

	contextFile := s.path(".config", "choir", "context.yaml")
	whole, addresses := read(t, contextFile), regexp.MustCompile(`127\.0\.0\.1:\d+`)
	each := addresses.FindAllString(whole, -1)
	if len(each) != 3 {
		t.Fatalf("the context names %q", each)
	}
	for _, only := range each {
		write(t, contextFile, addresses.ReplaceAllString(whole, only))
		lacks("job show", s.prints("job show plain", "the trainer on n1 failed in round",
			"| ValueError:  [2Jcustomer-n1: column age is missing xxx",
			"it shows the trainer's last output if a coordinator received it",
			"n2, n3 declined: the node's trainer failed"),
			"share_errors", "for an hour",
			"customer-n2", "customer-n3", "\x1b", strings.Repeat("x", 200))
	}
	write(t, contextFile, whole)
	s.prints("job show plain -o json", `"trainer_failures":[{"node":"n1"`)
	s.prints("node status --config n1.yaml", "operators see its last lines",
		"sent operators the trainer's error", "of job plain:\n  ",
		"\n  train: ValueError:  [2Jcustomer-n1")
	lacks("n2's status", s.prints("node status --config n2.yaml", "customer-n2"), "operators")
	lacks("n3's status", s.prints("node status --config n3.yaml",
		"are not shared, because its owner has set report: false"), "operators")

	const root = " --root-key root.key --passphrase-file pass"
	s.prints("credential create auditor --name ann --out ann" + root)
	lacks("an auditor's job show", s.prints("job show plain --context ann", "failed"), secret...)
	lacks("the audit log", s.prints("audit log -o json", "plain"), secret...)
	page := s.consolePage("/jobs/plain")
	lacks("the console", page, secret...)
	if !strings.Contains(page, "the node&#39;s trainer failed") {
		t.Errorf("the console shows %s", page)
	}

	// Everything that goes into a backup survives a coordinator's restart. The trainer's output
	// must not survive it.
	for _, c := range coordinators {
		p := s.procs[c]
		p.stop(t)
		lacks(c+"'s log", p.log.String(), secret...)
	}
	for _, c := range coordinators {
		s.again(c)
	}
	for _, c := range coordinators {
		s.ready(c)
	}
	lacks("job show after a restart",
		s.prints("job show plain", "the node's trainer failed"), secret...)

	fail("again")
	s.prints("job show again", "customer-n1")
	s.prints("credential request officer --name olga --out olga.csr --context olga")
	s.prints("credential create officer --request olga.csr --out olga.crt" + root)
	s.prints("credential install olga.crt --context olga --from .config/choir")
	lacks("an officer's job show", s.prints("job show again --context olga", "failed"), secret...)
	s.prints("cluster policy --epsilon 8 --context olga")
	lacks("job show under a cap", s.prints("job show again", "failed"), secret...)
	s.until(tier.Timeout, "because the coordinators' policy allows no metrics",
		"node", "status", "--config", "n1.yaml")
}

// consolePage returns a page of the console, as the operator's browser gets it.
func (s *site) consolePage(path string) (page string) {
	s.t.Helper()
	console := s.start("console", "console", "--no-browser")
	defer console.kill()
	var first *url.URL
	eventually(s.t, tier.Timeout, "the console starts", func() (err error) {
		first, err = url.ParseRequestURI(strings.TrimSpace(
			regexp.MustCompile(`http://\S+\n`).FindString(console.log.String())))
		return err
	})
	jar, _ := cookiejar.New(nil) // cannot fail
	for _, address := range []string{first.String(), "http://" + first.Host + path} {
		reply, err := (&http.Client{Jar: jar}).Get(address)
		if err != nil {
			s.t.Fatal(err)
		}
		body, _ := io.ReadAll(reply.Body) // the caller checks the body
		reply.Body.Close()
		page = string(body)
	}
	return page
}
