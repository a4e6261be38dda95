//go:build linux

package live_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// The commands in docs/how-to/audit.md work, and their output matches the page.
func TestOfficersYear(t *testing.T) {
	tier.Guides.Require(t)
	s := newSite(t)
	said := s.follow(t, "how-to/audit")
	report, err := os.ReadFile(s.path("year.html"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text  string
		wants []string
	}{
		{said, []string{
			`officer: required; each node may spend epsilon 8`,
			`Columns: +user, favourite, price, pages \(table visits\)`,
			`Recurrence: +every 24h`, `End date: +\d+-12-31`,
			`releases trained on these rows: purchase@1`,
			`n1 holds [1-9]\d* rows of this customer`, `n1 erased [1-9]`,
			`0 of 2 nodes signed "done": none\noutstanding: n1 \(no response yet\), n2`,
			`olga: officer olga`, `console for federation \S+, as officer olga`,
			`ok: node n2 withdrew`,
			`(?s)release purchase@1, digest.*olga.*release purchase@1, digest`,
			`officer olga +halted job daily: complaint 17`,
			`(?s)since: extends the older head.*since: extends the older head.*n1.head\)\n` +
				`ok +since: extends the older head.*n2.head\)`,
		}},
		{string(report), []string{
			`rank offers`, `other days: 0\.000`,
			`ticket 88\s+<td class="word">0 of 2<td>n1 \(repeated as order 2, which awaits confirmation\)`,
			`1 again\s+<td class="word">0 of 2<td>n1 \(no response yet\), n2 \(no longer a member\)`,
			`recall release 1 of purchase: complaint 17\s+<td class="word">2 of 2<td>none`,
			`node n2 left the federation with a signed withdrawal`,
			`<h2 id="incidents">Incidents</h2>\s+<p>Nothing`,
		}},
	} {
		for _, want := range c.wants {
			if !regexp.MustCompile(want).MatchString(c.text) {
				t.Errorf("nothing matches %s", want)
			}
		}
		if t.Failed() {
			t.Fatal(c.text)
		}
	}
}

// Each question in docs/reference/officer.md has one command, which TestOfficersYear runs.
func TestEachQuestionHasOneCommand(t *testing.T) {
	page := read(t, "../docs/reference/officer.md")
	_, table, _ := strings.Cut(page, "| question | who | command |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	run := strings.Split(strings.Join(commandsOf(t, "how-to/audit"), ""), "\n")
	command := regexp.MustCompile("`choir ([^`]*)`")
	for _, row := range strings.Split(strings.TrimSpace(table), "\n") {
		found := command.FindAllStringSubmatch(row, -1)
		if len(found) != 1 {
			t.Errorf("%d commands in %q", len(found), row)
			continue
		}
		pattern := "choir"
		for _, word := range strings.Fields(found[0][1]) {
			if strings.HasPrefix(word, "--") {
				pattern += ".*"
			}
			if word == strings.ToLower(word) { // words with capitals are placeholders
				pattern += " " + word
			}
		}
		if !slices.ContainsFunc(run, regexp.MustCompile(pattern).MatchString) {
			t.Errorf("the page never runs %s", found[0][0])
		}
	}
}
