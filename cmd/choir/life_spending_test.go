package main

import (
	"encoding/json"
	"reflect"
	"slices"

	"choir.example/cmd/choir/internal/view"
)

// checkSpending compares the coordinators' running totals of privacy spending, which have been
// through snapshots and restores, with the totals that the verifier computes from the log.
func (l *life) checkSpending(bundle string) {
	var verified, live struct{ Spending []view.Spending }
	said, err := l.verify(bundle, "json")
	l.must(err)
	l.must(json.Unmarshal([]byte(said), &verified))
	f, c := l.flags(), new(commandLine).Cluster.Policy
	c.ContextFlag, c.OutputFlag = f.ContextFlag, f.OutputFlag
	l.read(&live, c.Run)
	live.Spending = slices.DeleteFunc(live.Spending, func(v view.Spending) bool { return v.Epsilon == 0 })
	if len(live.Spending) > 0 {
		l.counts["spending compared"]++
	}
	if !reflect.DeepEqual(live, verified) {
		l.failf(ruleVerifies, "cluster policy shows %+v, and audit verify %+v", live, verified)
	}
}
