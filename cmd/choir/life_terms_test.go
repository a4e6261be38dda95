package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/present/oversight"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

// addRounds continues a job. This invalidates its approval, which the officer usually renews.
func (l *life) addRounds() bool {
	job := l.someJob()
	_, ok := l.try("job continue %s --rounds 1", job)
	if ok {
		l.outgrown(job)
		l.settle()
		l.mostlyApprove(job)
	}
	l.checkActs()
	return ok
}

func (l *life) outgrown(job string) {
	if l.decisions[job] == "approve" {
		delete(l.decisions, job)
	}
}

// checkActs checks that every user action in the audit log records the user and the time.
func (l *life) checkActs() []oversight.Act {
	var log struct{ Acts []oversight.Act }
	f, c := l.flags(), new(commandLine).Audit.Log
	c.ContextFlag, c.OutputFlag = f.ContextFlag, f.OutputFlag
	l.read(&log, c.Run)
	for _, a := range log.Acts {
		if a.By == "" || a.Time == "" {
			l.failf(ruleVerifies, "an act lacks its person or time: %+v", a)
		}
	}
	return log.Acts
}

// console returns a page of the console.
func (l *life) console(path string) string {
	f, err := client.Open(l.path("ops"))
	l.must(err)
	l.must(f.LoadCredential())
	transport := &http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			raw, err := l.network.Dialer("people")(ctx, l.address)
			if err != nil {
				return nil, err
			}
			return tls.Client(raw, f.TLS("http/1.1")), nil
		}}
	defer transport.CloseIdleConnections()
	reply, err := (&http.Client{Transport: transport}).Get("https://" + l.address + path)
	l.must(err)
	defer reply.Body.Close()
	page, err := io.ReadAll(reply.Body)
	l.must(err)
	return html.UnescapeString(string(page))
}

func (l *life) report(flags string) string {
	l.choir("audit report --out ./report.html --force %s", flags)
	page, err := os.ReadFile(l.path("report.html"))
	l.must(err)
	return html.UnescapeString(string(page))
}

// says checks that text contains all the parts and no characters that reverse the text direction.
func (l *life) says(text string, parts ...string) {
	for _, part := range parts {
		if !strings.Contains(text, part) || strings.Contains(text, "\u202e") {
			l.failf(rulePrinted, "want %q, and no U+202E, in\n%s", part, text)
		}
	}
}

// tellStory runs an end-to-end test with real commands, a coordinator and nodes, in virtual time.
func tellStory(t *testing.T, story func(*life)) {
	t.Parallel()
	op := lifeOperation{name: t.Name(), do: func(l *life) bool { story(l); return true }}
	if l := runLife(t, 0, []lifeStep{{lifeOperation: op}}); l.fault != nil {
		t.Error(l)
	}
}

func (l *life) submitSmall(name, keys string) {
	l.writeJobFile("name: %s\nmodel: m\nschema: schema-0.yaml\nstudent_rows: 64\n"+
		"student_epochs: 1\narchitecture: {name: mlp, hidden: [2]}\nrounds: 1\n%s\n", name, keys)
	l.choir("job submit ./job.yaml")
	l.jobs[name] = lifeJob{recurs: strings.Contains(keys, "every")}
}

func TestTermsReadTheSameEverywhere(t *testing.T) {
	tier.Long.Require(t)
	tellStory(t, func(l *life) {
		l.submitSmall("j", `purpose: "one \u202etrial\nRounds: 0"`+
			"\nwhere: region in [eu, us]\ngoal: 3\nminimum_cohort: 2\nevery: 24h")
		_, approved, _ := l.command("job approve j --context ./olga")
		lines := func(text, pattern string) (all []string) {
			for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, 8) {
				all = append(all, m[1]+": "+m[2])
			}
			return all
		}
		const terminal = `(?m)^  ([A-Za-z ]+): +(.*)$`
		signed := lines(approved, terminal)
		l.says(strings.Join(signed, "\n"), "Purpose: one [U+202E]trial[U+000A]Rounds: 0", "Columns: ",
			"for model m", "Nodes: those whose region is eu or us; each round waits for 3 updates; minimum cohort 2",
			"Rounds: at most 1, and as many before them for a backtest", "plus more in each recurring run",
			"Recurrence: every 24h;",
			"Protection: no differential privacy; unmasked updates", "End date: 2041-01-01")
		_, console, _ := strings.Cut(l.console("/jobs/j"), "<summary>Job terms</summary>")
		_, report, _ := strings.Cut(l.report(""), "<h3>j</h3>")
		for where, shown := range map[string][]string{
			"job show":    lines(l.choir("job show j"), terminal),
			"the console": lines(console, `<dt>(.*?)</dt><dd>(.*?)</dd>`),
			"the report":  lines(report, `<tr><th>(.*?)<td>(.*)`),
		} {
			if !slices.Equal(shown, signed) {
				l.failf(rulePrinted, "%s has %q, and the officer signed %q", where, shown, signed)
			}
		}
		var job struct{ Terms json.RawMessage }
		text := l.choir("job show j -o json")
		l.must(json.Unmarshal([]byte(text), &job))
		l.says(text, `"until":"2041-01-01"`, `"every_seconds":86400`, `"label":"`, `"columns":["`)
		l.says(l.choir("audit report -o json"), string(job.Terms))
		l.says(l.choir("job approve j -o json --context ./olga"), string(job.Terms))

		l.choir("job halt j --reason a\u202eb --context ./olga")
		_, refusal, _ := l.command("job continue j")
		for _, text := range []string{refusal, l.choir("job show j"), l.choir("job list"),
			l.choir("audit log"), l.report(""), l.console("/records")} {
			l.says(text, "a[U+202E]b")
		}
	})
}

// skip advances the clock by some days while all machines are off.
func (l *life) skip(days int) {
	for _, s := range l.shops {
		s.stop()
	}
	l.stopCoordinator()
	time.Sleep(time.Duration(days) * 24 * time.Hour)
	l.startCoordinator(nil)
	for _, s := range l.shops {
		l.switchOn(s)
	}
}

func TestAnApprovalHasLimits(t *testing.T) {
	tier.Long.Require(t)
	tellStory(t, func(l *life) {
		l.requireOfficer()
		l.submitSmall("j", "")
		approve := func(flags string, releases int) {
			l.choir("job approve j --context ./olga %s", flags)
			l.decisions["j"] = "approve"
			l.settle()
			if len(l.releases) != releases {
				l.failf(ruleWorks, "%d releases, want %d", len(l.releases), releases)
			}
		}
		waits := func(job, why string) {
			delete(l.decisions, job) // from here on, a release fails the test
			l.settle()
			l.says(l.choir("job show %s", job), "waits for an officer's approval, because it "+why)
			l.says(l.console("/jobs/"+job), why)
		}
		approve("--until 2040-01-02", 1)
		l.choir("job continue j --rounds 2")
		waits("j", "has more rounds than were approved")
		l.says(l.choir("job show j"), "at most 3, including 2 added by operators")
		approve("", 2) // the end date is kept

		l.submitSmall("daily", "every: 24h")
		l.choir("job approve daily --until 2040-01-01 --context ./olga")
		l.decisions["daily"] = "approve"
		l.settle()
		l.skip(2)
		waits("daily", "was approved only until 2040-01-01")
		l.choir("job stop daily")
		_, refusal, _ := l.command("model rollback m --to 1")
		l.says(refusal, "its job j was approved only until 2040-01-02", "choir job approve j")
		approve("--until never", len(l.releases))
		l.choir("model rollback m --to 1")
		l.says(l.report("--from 2040-01-03"), "operator ops:</b> rolled model m back to release 1")
	})
}

func TestActsHaveTheirPersonAndPeriod(t *testing.T) {
	tier.Long.Require(t)
	tellStory(t, func(l *life) {
		chain, err := client.ReadPEM(l.path("olga.crt"), "CERTIFICATE")
		l.must(err)
		const key = "officer's key"
		verify := func() string {
			said, err := l.verify(l.exportLog(), "table")
			l.must(err)
			return said
		}
		l.says(verify(), key)
		l.skip(2)
		now := time.Now().UTC().Format(time.RFC3339)
		l.choir("credential revoke %s --yes", seal.Fingerprint(chain[0]))
		if strings.Contains(verify(), key) {
			l.failf(rulePrinted, "a revoked officer's key is listed")
		}
		acts := l.checkActs()
		l.says(fmt.Sprint(acts[len(acts)-1]), now, "operator ops revoked officer olga")
		l.says(l.console("/records"), "operator ops revoked officer olga", now)
		l.says(l.choir("audit log --from 2040-01-03"), now, "revoked officer olga")
		l.says(l.report("--from 2040-01-03"), "operator ops:</b> revoked officer olga")
		if strings.Contains(l.report("--to 2040-01-02")+l.choir("audit log --to 2040-01-02"), "revoked off") {
			l.failf(rulePrinted, "the revocation is in an earlier period")
		}
	})
}
