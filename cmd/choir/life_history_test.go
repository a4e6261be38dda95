package main

import (
	"math"
	"slices"
	"strings"

	"choir.example/node"
)

const (
	ruleHistory = "a prediction reads the history of the node's current rows"
	ruleUnit    = "no private job reads values that come from outside its unit of privacy"
)

const lifeHistory = "history: {by: [customer, till], number: x},"

var (
	lifeEntities     = [...]string{"customer", "till"}
	lifeFeatureNames = [...]string{"mean_1", "mean_7", "mean_28", "mean_all",
		"rows_1", "rows_7", "rows_28", "rows_all", "days_since", "x_change"}
)

// lifeFeatures holds a float64 for each history feature, or nil if it is missing.
type lifeFeatures [len(lifeEntities)][len(lifeFeatureNames)]any

// rowWithHistory identifies a row as a model saw it at some point.
type rowWithHistory struct {
	row      *rawRow
	z        float64
	way      string
	till     int
	label    any
	features lifeFeatures
}

// withHistory returns copies of rows with the features that a table gives them. While nothing
// changes it returns the same copies, so their predictions are requested only once.
func (l *life) withHistory(rows, table []*rawRow) (copies []*rawRow) {
	byCustomer, byTill := map[int64][]*rawRow{}, map[int][]*rawRow{}
	for _, r := range table {
		byCustomer[r.customer] = append(byCustomer[r.customer], r)
		byTill[r.till] = append(byTill[r.till], r)
	}
	for _, r := range rows {
		key := rowWithHistory{r, r.z, r.way, r.till, r.label,
			lifeFeatures{featuresOf(r, byCustomer[r.customer]), featuresOf(r, byTill[r.till])}}
		if l.copies[key] == nil {
			l.copies[key] = new(*r)
			l.copies[key].features = key.features
		}
		copies = append(copies, l.copies[key])
	}
	return copies
}

// featuresOf computes the inputs of docs/reference/history-features.md for one entity.
func featuresOf(r *rawRow, entity []*rawRow) (f [len(lifeFeatureNames)]any) {
	earlier := slices.DeleteFunc(slices.Clone(entity), func(e *rawRow) bool { return e.at >= r.at })
	if len(earlier) == 0 {
		return f
	}
	for i, days := range []int64{1, 7, 28, 1e6} {
		var rows, x, labels, positive float64
		for _, e := range earlier {
			if r.at-e.at <= days*lifeDay {
				rows, x = rows+1, x+e.x
			}
			if known := r.at - e.at - lifeDelay; !e.waits && known >= 0 && known < days*lifeDay {
				labels++
				if e.label == true {
					positive++
				}
			}
		}
		f[4+i] = rows
		if labels > 0 {
			f[i] = positive / labels
		}
		if days == 28 && rows > 0 {
			f[9] = r.x - x/rows
		}
	}
	f[8] = float64(r.at-newestTime(earlier)) / lifeDay
	return f
}

// checkHistory checks that a shop predicts the same from ids as from the reference features.
func (l *life) checkHistory(s *lifeShop) {
	rows := s.probes()
	for _, r := range s.probes() { // also ask when the row's label has just become known
		later := *r
		later.at += lifeDelay
		rows = append(rows, &later)
	}
	rows = l.withHistory(rows, s.rows())
	first, want := l.ask(s, rows, false)
	second, got := l.ask(s, rows, true)
	if first.Version != second.Version {
		return
	}
	l.counts["histories compared"]++
	for i, r := range rows {
		if !(math.Abs(got[i].number("probability")-want[i].number("probability")) < 1e-6) {
			l.failf(ruleHistory, "%s predicts %v for %+v, want %v", s.name, got[i], *r, want[i])
		}
	}
}

// submitPrivate submits private jobs for rows that depend on other rows. Only a job that protects
// whole customers, and reads no history but theirs, may train.
func (l *life) submitPrivate() bool {
	const own, user = "history: {by: [customer]},", ", user: customer"
	const rows = `, user: ""`
	var refusal string
	submit := func(name, history, inherit, user string) bool {
		l.write("private.yaml", "%s", strings.NewReplacer(lifeHistory, history,
			"inherit: true", inherit).Replace(l.schemaText()))
		l.write("job.yaml", "name: %s\nschema: private.yaml\nrounds: 1\npublish: none\n"+
			"privacy: {protect: example, epsilon: 2%s}\n", name, user)
		_, messages, ok := l.command("job submit ./job.yaml")
		l.tell("   choir job submit: %s", messages)
		refusal = messages
		if ok {
			l.jobs[name] = lifeJob{growth: l.growth(), otherInputs: true}
			l.mostlyApprove(name)
			l.settle()
		}
		return ok
	}
	name := l.jobName()
	for _, c := range [][3]string{{lifeHistory, "inherit: true", user}, {own, "inherit: false", rows}} {
		if submit(name, c[0], c[1], c[2]) || !strings.Contains(refusal, "history") {
			l.failf(ruleUnit, "job %s was not refused for its history: %s", name, refusal)
		}
	}
	// Only the nodes know that their rows have inherited values.
	if submit(name+"-lines", "", "inherit: false", rows) {
		l.try("job stop %s-lines", name)
		if senders := l.sendersTo(name + "-lines"); senders != nil {
			l.failf(ruleUnit, "%v trained on inherited values", senders)
		}
	}
	return submit(name, own, "inherit: true", user) && l.sendersTo(name) != nil
}

// sendersTo returns the running shops that have sent something to a job.
func (l *life) sendersTo(job string) (names []string) {
	for _, s := range l.running() {
		status, err := s.node.Status()
		l.must(err)
		if slices.ContainsFunc(status.Sent, func(x node.Sent) bool { return x.Job == job }) {
			names = append(names, s.name)
		}
	}
	return names
}
