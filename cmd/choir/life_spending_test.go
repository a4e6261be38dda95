package main

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
)

// checkSpending compares the coordinators' running sums, which have been through snapshots and
// restores, with those that the verifier computes from the log.
func (l *life) checkSpending(bundle string) {
	var said strings.Builder
	var verified, live struct{ Spending []spendingView }
	l.must((&verifyCommand{Bundle: bundle, Root: l.root, Output: "json"}).Run(
		&cli.Terminal{Out: &said, Err: &said}))
	l.must(json.Unmarshal([]byte(said.String()), &verified))
	f := l.flags()
	l.read(&live, (&clusterPolicy{ContextFlag: f.ContextFlag, OutputFlag: f.OutputFlag}).Run)
	live.Spending = slices.DeleteFunc(live.Spending, func(v spendingView) bool { return v.Epsilon == 0 })
	if len(live.Spending) > 0 {
		l.counts["spending compared"]++
	}
	if !reflect.DeepEqual(live, verified) {
		l.failf(ruleVerifies, "cluster policy shows %+v, and audit verify %+v", live, verified)
	}
}
