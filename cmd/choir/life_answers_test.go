package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
)

// waiting runs a command that takes longer than life.command allows.
func (l *life) waiting(line string) string {
	var out strings.Builder
	if code := run(l.t.Context(), strings.Fields(strings.ReplaceAll(line, "./", l.dir+"/")),
		&cli.Terminal{Out: &out, Err: io.Discard, Dial: l.network.Dialer("people")}); code != exitOK {
		l.failf(ruleWorks, "choir %s: exit %d", line, code)
	}
	return out.String()
}

// With --wait, one command orders an erasure and lists the answers. It ends when all have come.
func TestEraseWaitsForAnswers(t *testing.T) {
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
			"order 2: 3 of 4 nodes signed \"done\": n1, n2, n3\noutstanding: n4 (no answer yet)")
		l.refuses("credential request auditor --name al --out ./al.csr --wait 1s --context ./al",
			"no certificate has come")
	})
}
