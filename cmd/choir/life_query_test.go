package main

import (
	"encoding/json"
	"slices"

	"choir.example/internal/job/query"
	"choir.example/node"
)

// askQuestion runs a query that counts the fleet's rows. The count must equal the total of the
// shops that respond, and no shop may respond if masks or noise have silenced it.
func (l *life) askQuestion() bool {
	if l.required { // the command would wait for the officer's approval
		return false
	}
	out, ok := l.try("query --schema ./schema-%d.yaml --count --minimum-cohort 1 -o json",
		l.rng.IntN(l.growth()+1))
	if !ok {
		return false
	}
	var answer query.Answer
	l.must(json.Unmarshal([]byte(out), &answer))
	var rows, nodes int64
	for _, s := range l.running() {
		isSilent := func(x query.NonResponders) bool { return slices.Contains(x.Nodes, s.name) }
		if slices.ContainsFunc(answer.Silent, isSilent) {
			continue
		}
		rows, nodes = rows+int64(len(s.train)+len(s.validation)), nodes+1
		status, err := s.node.Status()
		l.must(err)
		if l.mustBeSilent(status.Sent) {
			l.failf(ruleMasked, "%s answered a query after it sent %+v", s.name, status.Sent)
		}
	}
	if cells := answer.Tables[0].Cells; len(cells) != 1 || cells[0].Rows != rows ||
		cells[0].Nodes != nodes {
		l.failf(rulePrinted, "the answer is %s, want %d rows of %d nodes", out, rows, nodes)
	}
	return true
}

// mustBeSilent reports whether a node's updates forbid its reports, proposals and query results.
// Noise silences it permanently. Masks do so while their job lasts, and then until a plain update.
func (l *life) mustBeSilent(sent []node.Sent) bool {
	masked := false
	for _, x := range sent {
		switch {
		case x.Mechanism != "none":
			return true
		case x.Policy != "plain" && l.states[x.Job].State == "resting":
			return true
		case x.Kind != "query":
			masked = x.Policy != "plain"
		}
	}
	return masked
}
