package auditreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// Finding is one line of a report's summary.
type Finding struct {
	Topic string `json:"topic"`
	Text  string `json:"text"`
	// Attention is true if a privacy officer should read the report section that the finding
	// summarises.
	Attention bool `json:"attention,omitempty"`

	Section string `json:"-"` // HTML anchor of the section with the details
}

// maxNamed is the maximum number of jobs, officers or orders that a finding lists by name.
const maxNamed = 3

// summary returns the findings that make up the report's summary. There is one finding per topic,
// so the summary stays short however long the log is.
func (r *builder) summary() []Finding {
	return []Finding{
		{Topic: "Policy", Section: "policy", Text: r.policyInForce()},
		r.activity(), r.protection(), r.OutsideRounds.finding(), r.approvals(), r.spending(),
		r.erasures(), orderProgress("Recalls", r.Recalls),
		{Topic: "Incidents", Section: "incidents", Attention: len(r.Incidents) > 0,
			Text: formatTallies(tally{len(r.Incidents), "incident"})},
		{Topic: "Changes", Section: "withdrawals", Text: formatTallies(
			tally{len(r.Withdrawals), "withdrawal"}, tally{len(r.Successions), "succession"},
			tally{len(r.Deleted), "deletion"})},
	}
}

func (r *builder) policyInForce() string {
	if r.policy == nil {
		return "No officer has set a policy."
	}
	return "At the end of the period: " + r.policy.Policy() + "."
}

// requireOfficer records that a coordinator's configuration requires officer approval of jobs.
func (r *builder) requireOfficer() {
	r.policy = cmp.Or(r.policy, &audit.Decision{})
	r.policy.Required = true
}

func (r *builder) activity() Finding {
	f := Finding{Topic: "Training", Section: "jobs", Text: "No job ran a round."}
	ran, tookPart := r.jobsWithRounds(func(j *Job) bool { return !j.isQuery() }), map[string]bool{}
	for _, j := range r.trainings() {
		for _, round := range j.Rounds {
			for _, node := range round.Accepted {
				tookPart[node] = true
			}
		}
	}
	if len(ran) > 0 {
		f.Text = fmt.Sprintf("%s ran. %d of %s participated.", describeJobs(ran), len(tookPart),
			format.Count(len(r.Nodes), "node"))
	}
	if r.releases > 0 {
		f.Text += " Jobs created " + format.Count(r.releases, "release") + "."
	}
	return f
}

// jobsWithRounds returns the names of the jobs that ran a round in the reporting period and satisfy
// the predicate.
func (r *builder) jobsWithRounds(is func(*Job) bool) (names []string) {
	for _, j := range r.Jobs {
		if len(j.Rounds) > 0 && is(j) {
			names = append(names, j.Name)
		}
	}
	return names
}

func (j *Job) isQuery() bool { return j.Terms != nil && j.Terms.Question != "" }

func (j *Job) trustsCoordinators() bool { return j.Privacy != nil && mechanism.Central(*j.Privacy) }

// wasAnswered reports whether the job is a query and at least one node responded to it in the
// reporting period.
func (j *Job) wasAnswered() bool {
	hasAnswers := func(r *Round) bool { return len(r.Accepted) > 0 }
	return j.isQuery() && slices.ContainsFunc(j.Rounds, hasAnswers)
}

func (r *builder) trainings() []*Job {
	return slices.DeleteFunc(slices.Clone(r.Jobs), (*Job).isQuery)
}

func (r *builder) queries() []*Job {
	return slices.DeleteFunc(slices.Clone(r.Jobs), func(j *Job) bool { return !j.isQuery() })
}

// CountJobs formats the number of training jobs and, if there are any, the number of queries.
func (r *Report) CountJobs() string {
	trainings := len(slices.DeleteFunc(slices.Clone(r.Jobs), (*Job).isQuery))
	text := format.Count(trainings, "job")
	if queries := len(r.Jobs) - trainings; queries > 0 {
		text += ", " + countQueries(queries)
	}
	return text
}

func countQueries(n int) string { return format.Plural(fmt.Sprint(n), "query", "queries") }

func describeJobs(names []string) string {
	return fmt.Sprintf("%s (%s)", format.Count(len(names), "job"), oversight.JoinFirst(names,
		maxNamed))
}

func (r *builder) protection() Finding {
	f := Finding{Topic: "Protection", Section: "jobs"}
	var sentences []string
	for _, kind := range []struct {
		is        func(*Job) bool
		had       string
		attention bool
	}{
		{func(j *Job) bool { return j.Privacy != nil && !j.trustsCoordinators() },
			"differential privacy.", false},
		{(*Job).trustsCoordinators, "differential privacy with protect: node: the coordinators see " +
			"each update, and are trusted to add the noise.", true},
		{func(j *Job) bool { return j.Privacy == nil && !j.unmasked },
			"secure aggregation but no differential privacy: sums and models may reveal rows.", true},
		{func(j *Job) bool { return j.Privacy == nil && j.unmasked && !j.isQuery() },
			"neither secure aggregation nor differential privacy: updates and models may reveal rows.",
			true},
	} {
		if jobs := r.jobsWithRounds(kind.is); len(jobs) > 0 {
			sentences = append(sentences, describeJobs(jobs)+" used "+kind.had)
			f.Attention = f.Attention || kind.attention
		}
	}
	if queries := r.queries(); len(queries) > 0 {
		text := "Nodes responded to none of " + countQueries(len(queries)) + "."
		if answered := r.jobsWithRounds((*Job).wasAnswered); len(answered) > 0 {
			f.Attention = true
			text = fmt.Sprintf("Nodes responded to %d of %s (%s): differences between exact results may "+
				"reveal rows.", len(answered), countQueries(len(queries)),
				oversight.JoinFirst(answered, maxNamed))
		}
		sentences = append(sentences, text)
	}
	f.Text = cmp.Or(strings.Join(sentences, " "), "No job ran that needed protection.")
	return f
}

func (r *builder) approvals() Finding {
	f := Finding{Topic: "Approvals", Section: "jobs"}
	trainings, queries := r.trainings(), r.queries()
	sentences := describeApprovals(trainings, format.Count(len(trainings), "job"))
	jobs := r.jobsWithRounds(func(j *Job) bool { return j.unapproved && !j.isQuery() })
	if len(jobs) > 0 {
		f.Attention = true
		sentences = append(sentences,
			describeJobs(jobs)+" ran on terms that no officer had approved.")
	}
	sentences = append(sentences, describeApprovals(queries, countQueries(len(queries)))...)
	// List the queries that nodes responded to without an officer's approval. There is no need to
	// set f.Attention: the summary's "Protection" line is already flagged whenever nodes responded
	// to any query.
	names := r.jobsWithRounds(func(j *Job) bool { return j.unapproved && j.wasAnswered() })
	if len(names) > 0 {
		sentences = append(sentences, fmt.Sprintf("Nodes responded to %s (%s) that no officer had "+
			"approved.",
			countQueries(len(names)), oversight.JoinFirst(names, maxNamed)))
	}
	f.Text = cmp.Or(strings.Join(sentences, " "), "None.")
	return f
}

// describeApprovals returns a sentence that names the officers who approved the jobs, or nil if no
// job was approved. `all` is the formatted total number of jobs, such as "3 jobs".
func describeApprovals(jobs []*Job, all string) []string {
	var officers []string
	approved := 0
	for _, j := range jobs {
		approved += min(1, len(j.ApprovedBy))
		for _, officer := range j.ApprovedBy {
			officers = insertSorted(officers, officer)
		}
	}
	if approved == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s approved %d of %s.", oversight.JoinFirst(officers, maxNamed),
		approved, all)}
}

func (r *builder) spending() Finding {
	f := Finding{Topic: "Epsilon", Section: "nodes", Text: "No node has spent privacy budget."}
	var highest Node
	uncovered, answering := 0, 0
	for _, n := range r.Nodes {
		if n.Epsilon > highest.Epsilon {
			highest = n
		}
		uncovered += min(1, len(n.Unprotected))
		answering += min(1, n.Queries)
	}
	if highest.Epsilon > 0 {
		f.Text = fmt.Sprintf("The highest total since the federation was created is %s at delta %v, "+
			"on node %s",
			oversight.FormatEpsilon(highest.Epsilon), r.Delta, highest.Name)
		if len(highest.Units) > 0 {
			f.Text += ", for " + strings.Join(highest.Units, " or ")
		}
		f.Text += "."
		if r.OutsideRounds.devices {
			f.Text += " " + oversight.DeviceTotalsNote
		}
	}
	if uncovered > 0 {
		f.Text += fmt.Sprintf(" Jobs without differential privacy have invited %s; epsilon does not "+
			"cover these jobs.",
			format.Count(uncovered, "node"))
	}
	if answering > 0 {
		f.Text += fmt.Sprintf(" Epsilon does not cover the exact query results sent by %s.",
			format.Count(answering, "node"))
	}
	return f
}

func (r *builder) erasures() Finding {
	f := orderProgress("Erasures", r.Erasures)
	for _, line := range oversight.Caveats(r.Moves, r.Erasures...) {
		f.Text, f.Attention = f.Text+" "+line.String(), true
	}
	return f
}

// orderProgress returns a finding that reports which orders still await confirmation by nodes.
func orderProgress(topic string, orders []oversight.Order) Finding {
	f := Finding{Topic: topic, Section: strings.ToLower(topic), Text: "None."}
	var open []uint64
	for _, o := range orders {
		if len(o.Outstanding) > 0 {
			open = append(open, o.Number)
		}
	}
	switch all := format.Count(len(orders), "order"); {
	case len(open) > 0:
		f.Attention = true
		f.Text = fmt.Sprintf("Confirmations from nodes are outstanding for %d of %s (order numbers: %s).",
			len(open), all,
			oversight.JoinFirst(open, maxNamed))
	case slices.ContainsFunc(orders, func(o oversight.Order) bool { return len(o.Unverified) > 0 }):
		f.Text = all + ", closed without the confirmations of some nodes."
	case len(orders) > 0:
		f.Text = all + ", confirmed by all addressed nodes."
	}
	if slices.ContainsFunc(orders, func(o oversight.Order) bool { return len(o.Unchecked) > 0 }) {
		f.Attention = true
		f.Text += " Some nodes confirmed under the weaker erasure rules of an older version of choir."
	}
	if slices.ContainsFunc(orders, func(o oversight.Order) bool { return len(o.Skipped) > 0 }) {
		f.Text += " Some nodes skipped tables that, according to their owners, describe no customers."
	}
	return f
}

type tally struct {
	n    int
	noun string
}

// formatTallies formats counts with their nouns as a comma-separated list. It omits counts of zero.
func formatTallies(all ...tally) string {
	var parts []string
	for _, t := range all {
		if t.n > 0 {
			parts = append(parts, format.Count(t.n, t.noun))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "None") + "."
}
