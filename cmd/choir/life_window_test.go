package main

import (
	"fmt"
	"time"
)

// submitWindowed trains with differential privacy on a window of recent days, which requires a key
// column. A participating shop must show the budget spent for those days, and none for future rows.
func (l *life) submitWindowed() bool {
	name, user := fmt.Sprint("j", l.taken[len(l.taken)-1].number), `, user: ""`
	if l.kind.label == nil {
		user = ", user: customer"
	}
	masks := pick(l, "", ", updates: masked", ", updates: masked, noise: shared")
	l.write("job.yaml", "name: %s\nschema: schema-%d.yaml\nrounds: 2\npublish: none\nwindow: 2d\n"+
		"privacy: {protect: example, epsilon: 2%s%s}\n", name, l.growth(), user, masks)
	if _, ok := l.try("job submit ./job.yaml --unmask"); !ok {
		return false
	} else if !l.keyed() {
		l.failf(rulePrinted, "job %s has a window and no key", name)
	} else if l.kind.delayed {
		l.failf(ruleUnit, "job %s has a window, history and inherited values", name)
	}
	l.jobs[name] = lifeJob{growth: l.growth(), masked: masks != ""}
	l.mostlyApprove(name)
	l.settle()
	for _, s := range l.running() {
		status, err := s.node.Status()
		l.must(err)
		for _, sent := range status.Sent {
			if p := status.Spent; sent.Job == name && (p == nil || p.Days == nil || p.Days.NewRows > 0 ||
				p.Days.Periods[len(p.Days.Periods)-1].Last != sent.Time.UTC().Format(time.DateOnly)) {
				l.failf(rulePrinted, "%s sent %+v, and has spent %+v", s.name, sent, p)
			}
		}
	}
	return true
}
