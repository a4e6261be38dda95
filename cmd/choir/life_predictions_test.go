package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/testutil/tier"
)

// waiting runs a command that takes longer than the timeout of life.command.
func (l *life) waiting(line string) string { return l.waitingFor(exitOK, line) }

// waitingFor is like waiting but expects the given exit code. After a failure it also returns
// standard error.
func (l *life) waitingFor(exit int, line string) string {
	var out, messages strings.Builder
	if code := run(l.t.Context(), strings.Fields(strings.ReplaceAll(line, "./", l.dir+"/")),
		&cli.Terminal{Out: &out, Err: &messages, Dial: l.network.Dialer("people")}); code != exit {
		l.failf(ruleWorks, "choir %s: exit %d: %s%s", line, code, &out, &messages)
	}
	if exit == exitOK {
		return out.String()
	}
	return out.String() + messages.String()
}

// With --wait, one command orders an erasure and lists the confirmations. It exits when all nodes
// have confirmed.
func TestEraseWaitsForAnswers(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		const erase = "privacy erase --owner 17 --context ./olga "
		l.switchOff(l.shops[3])
		began := time.Now()
		l.expect(l.waiting(erase+"--nodes n1,n2 --wait 5h -o json"),
			`"done":["n1","n2"],"nodes":["n1","n2"],"order":1,"outstanding":[]`)
		if took := time.Since(began); took > 20*time.Minute {
			l.failf(ruleWorks, "it waited %v for nodes with a delay of 5m", took)
		}
		l.expect(l.waiting(erase+"--all-nodes --wait 20m"),
			"order 2: 3 of 4 nodes signed \"done\": n1, n2, n3\noutstanding: n4 (no response yet)")
		l.refuses("credential request auditor --name al --out ./al.csr --wait 1s --context ./al",
			"the certificate did not arrive")
	})
}

// Two nodes cannot erase all of the rows. The officer sees why, the node owners apply the suggested
// fixes, and the order completes.
func TestPartialErasuresAreFixed(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		const erase = "privacy erase --owner u7 --context ./olga "
		if _, messages, _ := l.command(erase + "--all-nodes --dry-run"); strings.Contains(messages, "warning") {
			l.failf(rulePrinted, "without jobs: %s", messages)
		}
		l.trainJob("plain", 1, "")
		_, messages, _ := l.command(erase + "--all-nodes --dry-run")
		l.expect(messages, "weight in 1 job without differential privacy: plain")

		const columns = "name: late\nunit: visit\nlabel: y\ncolumns:\n" +
			"- {name: n, kind: numeric, max: 9}\n- {name: y, kind: boolean}\n"
		l.write("old.yaml", columns+"ignore: [who]\n")
		l.write("new.yaml", columns+"- {name: who, owner: true}\n")
		l.write("late.csv", "who,n,y\nu7,1,1\nu8,2,0\n")
		late, trainer := l.shops[0], l.shops[1]
		config, err := os.ReadFile(l.path("n2.yaml"))
		l.must(err)
		l.switchOff(late)
		l.switchOff(trainer)
		l.choir("data import --config ./n1.yaml --schema ./old.yaml ./late.csv")
		l.refuses("data erase --config ./n1.yaml --owner u9 --yes", "a table has no owner column")
		l.choir("data schema --config ./n1.yaml ./new.yaml")
		_, messages, ok := l.command("data erase --config ./n1.yaml --owner u9 --yes")
		if !ok || !strings.Contains(messages, "warning: the erasure is partial") {
			l.failf(rulePrinted, "beside rows without an owner: %s", messages)
		}
		l.write("n2.yaml", "%s\ntrainer: {command: [train]}\n", config)
		l.expect(l.choir("data show --config ./n2.yaml --owner u7"), "trainer may read its own data")
		l.switchOn(late)
		l.switchOn(trainer)
		told := l.waitingFor(exitFail, erase+"--nodes n1,n2,n3 --wait 1h")
		l.choir("audit report --out ./report.html")
		report, err := os.ReadFile(l.path("report.html"))
		l.must(err)
		list, messages, _ := l.command("privacy erasures")
		for _, text := range []string{told, string(report), list + messages} {
			l.expect(text, "n1 (partial: some rows were stored without their customer id), "+
				"n2 (partial: the external trainer may read its own data)")
			l.expect(text, "import the export again with its owner column")
			l.expect(text, "without a customer are not searched")
			l.expect(text, "tables_only: true")
		}

		l.switchOff(late)
		l.switchOff(trainer)
		l.expect(l.choir("data import --config ./n1.yaml --table late ./late.csv"),
			"1 replaced, 0 unchanged, 1 row of erased customers blocked, "+
				"1 stored row of these customers erased")
		l.write("n2.yaml", "%s\ntrainer: {command: [train], tables_only: true}\n", config)
		l.switchOn(late)
		l.switchOn(trainer)
		l.expect(l.waiting(erase+"--again 1 --wait 1h -o json"),
			`{"done":["n1","n2"],"nodes":["n1","n2"],"order":2,"outstanding":[]}`)
		l.expect(l.choir("privacy erasures"), "no open erasure orders")
	})
}
