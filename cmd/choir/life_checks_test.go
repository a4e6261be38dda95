package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/view"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// The invariants that must hold after each step.
const (
	ruleServes   = "each node serves what the operator was told, or the operator is told why not"
	ruleMetric   = "served answers to raw rows have the reported metric"
	ruleCustomer = "a customer gets the answers for their own purchases"
	ruleApproved = "nothing unapproved is released"
	ruleBetter   = "nothing automatic makes the served model worse"
	ruleMasked   = "an update that must be masked is never sent plain"
	ruleVerifies = "the log verifies"
	rulePrinted  = "a command that exits 0 did what it printed"
	ruleWorks    = "what must work, works"
)

// metricSlack allows for the bins of the reported AUC, and for rounding.
const metricSlack = .01

// A recurring job with at most minEvaluated rows is evaluated on the whole period that it trains
// on.
const minEvaluated = 4000

// lifeModel is the test's reference model: what users have done and what choir has reported to
// them.
type lifeModel struct {
	lifeCentre
	backup    *lifeCentre
	restores  int
	values    [][]string // categories or items of each schema version
	customers int64
	ids       int64 // last row id used
	jobs      map[string]lifeJob
	states    map[string]lifeJobState
	answers   map[string]map[*rawRow]servedAnswer // by the digest of the served model
	checked   map[string]bool                     // comparisons that were already made

	splits     map[int64]bool             // by order: whether a node chose it for validation
	copies     map[rowWithHistory]*rawRow // the results of withHistory
	listed     map[string][]string        // the categories or items of each model, by digest
	proposable map[[2]string]bool         // each shop and value that it could propose at some point
	added      map[[2]string]bool         // each job and value that it gained from a proposal
}

// lifeCentre is the part of the reference model that a restore of the coordinators rolls back.
type lifeCentre struct {
	required  bool
	decisions map[string]string // the officer's last decision, by job
	releases  []lifeRelease
}

func (c *lifeCentre) clone() *lifeCentre {
	return &lifeCentre{c.required, maps.Clone(c.decisions), slices.Clone(c.releases)}
}

type lifeJob struct {
	growth int    // version of the job's schema
	keys   string // empty for a push
	recurs bool
	masked bool
	// otherInputs is true if the job's model does not accept the test's requests.
	otherInputs bool
	// repeats is true if the recommender offers items that a customer already has. Otherwise repeat
	// purchases are used only for training.
	repeats bool
	// replaces is the digest of a model that a user submitted this job to replace, and that cannot
	// be compared with the job's model.
	replaces string
	public   []*rawRow // rows used for evaluation instead of the nodes' rows
}

type lifeJobState struct {
	Name, State, Reason string
	Held                uint64
}

// releaseIfHeld publishes a job's model if the release gate holds it.
func (l *life) releaseIfHeld(job string) {
	if version := l.states[job].Held; version > 0 {
		l.choir("model release m --version %d", version)
		l.settle()
	}
}

// lifeRelease is a release as model list prints it.
type lifeRelease struct {
	Version, From uint64
	Job           string
	Deleted       bool
	NewestRows    bool `json:"newest_rows"`
	Recalled      bool
	Canary        *struct{ After uint64 }
	Variants      []struct {
		Digest    string
		Published bool
		Metrics   map[string]float64
	}

	rows []*rawRow // rows on which the release was evaluated
	// shownRows are those of the rows that the release's metrics cover. A masked network's metrics
	// omit the nodes without a complete fixed set.
	shownRows []*rawRow
	mustBeat  string // digest of the model that the release replaced automatically
	// mayCut is true if the release may have been evaluated on the newest rows only, because its
	// job trained on recent rows only or has many rows.
	mayCut bool
	// moved is true if a node has moved since the release. Its new name decides whether it gets a
	// canary.
	moved bool
}

func (r lifeRelease) isPublished() bool { return len(r.Variants) > 0 && r.Variants[0].Published }

func (r lifeRelease) isLive() bool { return r.isPublished() && !r.Deleted }

func (r lifeRelease) digest() string { return r.Variants[0].Digest }

func newLifeModel() lifeModel {
	var values []string
	for i := range 16 {
		values = append(values, fmt.Sprint("v", i))
	}
	return lifeModel{lifeCentre: lifeCentre{decisions: map[string]string{}}, values: [][]string{values},
		jobs: map[string]lifeJob{}, answers: map[string]map[*rawRow]servedAnswer{},
		checked: map[string]bool{}, splits: map[int64]bool{}, copies: map[rowWithHistory]*rawRow{},
		listed: map[string][]string{}, proposable: map[[2]string]bool{},
		added: map[[2]string]bool{}}
}

func (m *lifeModel) growth() int { return len(m.values) - 1 }

// last returns the newest release for which such returns true. Its version is 0 if there is none.
func (m *lifeModel) last(such func(lifeRelease) bool) (r lifeRelease) {
	for _, r := range slices.Backward(m.releases) {
		if such(r) {
			return r
		}
	}
	return r
}

func (m *lifeModel) release(version uint64) lifeRelease {
	return m.last(func(r lifeRelease) bool { return r.Version == version })
}

// settle waits until all jobs and nodes are idle, then checks the invariants.
func (l *life) settle() {
	for wait, end := time.Second, time.Now().Add(5*time.Minute); ; wait = min(2*wait, 7*time.Second) {
		l.collectAnswers() // a recurring job may replace the model at any time
		time.Sleep(wait)
		busy := l.listJobs()
		l.listReleases()
		fault := &lifeFault{ruleWorks, fmt.Sprint("jobs do not come to rest: ", l.states)}
		if !busy {
			fault = faultOf(l.checkServing)
		}
		if fault == nil {
			break
		}
		if time.Now().After(end) {
			panic(fault)
		}
	}
	l.collectAnswers()
	for _, r := range l.releases {
		l.checkMetrics(r)
		l.checkBetter(r)
	}
	for _, s := range l.running() {
		l.checkRows(s)
		l.checkMasked(s)
	}
}

// listJobs reports whether any job is busy. A job that is waiting must give a reason, and must not
// be waiting for an approval that it already has.
func (l *life) listJobs() (busy bool) {
	var list struct{ Jobs []lifeJobState }
	c := new(commandLine).Job.List
	c.ListFlags = l.flags()
	l.read(&list, c.Run)
	old := l.states
	l.states = map[string]lifeJobState{}
	for _, j := range list.Jobs {
		l.states[j.Name] = j
		if j != old[j.Name] && j.Reason != "" {
			l.tell("   job %s is %s: %s", j.Name, j.State, j.Reason)
			l.counts["jobs "+j.State]++
		}
		excused := j.Reason != ""
		if strings.Contains(j.Reason, "waits for an officer") {
			excused = l.decisions[j.Name] != "approve"
		}
		busy = busy || (j.State == "running" || j.State == "queued") && !excused
	}
	return busy
}

// listReleases records new and promoted releases, and checks that each was approved.
func (l *life) listReleases() {
	var list struct{ Releases []lifeRelease }
	c := new(commandLine).Model.List
	c.ListFlags = l.flags()
	l.read(&list, c.Run)
	if len(list.Releases) < len(l.releases) {
		l.failf(rulePrinted, "%d of %d releases are left", len(list.Releases), len(l.releases))
	}
	slices.SortFunc(list.Releases, func(a, b lifeRelease) int { return cmp.Compare(a.Version, b.Version) })
	for i, r := range list.Releases {
		if i == len(l.releases) {
			l.tell("   release %d of job %s, canary: %v", r.Version, r.Job, r.Canary != nil)
			l.checkApproved(r)
			l.releases = append(l.releases, l.withOrigin(r))
		} else if l.releases[i].Canary != nil && r.Canary == nil {
			l.checkApproved(r)
		}
		l.releases[i].Canary, l.releases[i].Deleted = r.Canary, r.Deleted
		l.releases[i].Recalled = r.Recalled
	}
}

func (l *life) checkApproved(r lifeRelease) {
	if d := l.decisions[r.Job]; r.isPublished() && (d == "halt" || l.required && d != "approve") {
		l.failf(ruleApproved, "release %d is of job %s, whose last decision is %q", r.Version, r.Job, d)
	}
}

// withOrigin adds to a new release the rows on which it was evaluated and the model that it must
// beat.
func (l *life) withOrigin(r lifeRelease) lifeRelease {
	job := l.jobs[r.Job]
	r.rows = job.public
	r.shownRows = job.public
	if r.From > 0 {
		from := l.release(r.From)
		r.rows = from.rows
		r.shownRows = from.shownRows
		r.mayCut = from.mayCut
		return r
	}
	served := l.last(lifeRelease.isPublished)
	if job.recurs && served.Version > 0 && !served.Recalled && served.digest() != job.replaces {
		r.mustBeat = served.digest()
	}
	measured, shown, forgot := l.lastCohort(r)
	if l.kind.hasOrders() && r.isLive() {
		m := l.modelOf("model pull m --variant float32 --version %d", r.Version)
		if m == nil {
			l.failf(ruleWorks, "release %d cannot be pulled", r.Version)
		}
		l.listed[r.digest()] = l.listedIn(m.Schema)
		if l.kind.baskets {
			l.checkBasketModel(r, m, measured)
		}
	}
	rows := 0
	for _, s := range l.shops {
		rows += len(s.train) + len(s.validation)
		if !measured[s.name] || job.public != nil {
			continue
		}
		evaluated := l.evaluated(s)
		l.counts["straddling rows skipped"] += len(s.judged()) - len(evaluated)
		for _, row := range evaluated {
			value, listed := row.label.(string)
			repeated := !job.repeats && slices.Contains(row.history, value)
			if !repeated && (!listed || slices.Contains(l.values[job.growth], value)) {
				r.rows = append(r.rows, row)
				if shown[s.name] {
					r.shownRows = append(r.shownRows, row)
				}
			}
		}
	}
	r.mayCut = job.recurs && (forgot || rows > minEvaluated)
	return r
}

// lastCohort returns the nodes that counted in the last round before a release, and those whose
// evaluations were summed. It also reports
// whether the job had by then planned a run on the newest rows only. A later run that includes the
// older rows again is still evaluated on the newest rows.
func (l *life) lastCohort(r lifeRelease) (_, _ map[string]bool, forgot bool) {
	file, err := os.ReadFile(l.exportLog())
	l.must(err)
	bundle, err := audit.DecodeBundle(file)
	l.must(err)
	records, err := bundle.Decoded()
	l.must(err)
	counted := map[string]map[string]bool{} // by job, like the next three
	shown := map[string]map[string]bool{}
	cohorts := map[string][]string{}
	groups := map[string][][]string{} // only if they are not fixed sets themselves
	for _, record := range records {
		switch x := record.(type) {
		case *audit.RunPlanned:
			forgot = forgot || x.Job == r.Job && x.Train != audit.Window{}
		case *audit.RoundOpened:
			counted[x.Job] = map[string]bool{}
			shown[x.Job] = counted[x.Job]
			cohorts[x.Job] = x.Cohort
			delete(groups, x.Job)
		case *audit.GroupsFixed:
			if x.InSets && !x.Whole {
				groups[x.Job] = x.Members(cohorts[x.Job])
			}
		case *audit.GroupsCounted:
			if groups[x.Job] != nil {
				shown[x.Job] = membersOfSets(groups[x.Job], x)
			}
		case *audit.BatchAccepted:
			for _, u := range x.Accepted {
				counted[x.Job][u.Node] = true
			}
		case *audit.Released:
			if x.Version == r.Version {
				return counted[r.Job], shown[r.Job], forgot
			}
		}
	}
	l.failf(ruleVerifies, "release %d has no record", r.Version)
	return nil, nil, false
}

// membersOfSets returns the members of the fixed sets whose evaluations a round has counted.
func membersOfSets(groups [][]string, counted *audit.GroupsCounted) map[string]bool {
	members := map[string]bool{}
	for i, sets := range counted.Sets {
		for k, name := range groups[counted.Groups[i]-1] {
			members[name] = slices.ContainsFunc(sets, func(set uint64) bool { return set>>k&1 == 1 })
		}
	}
	return members
}

func (l *life) serving(s *lifeShop) node.ModelInUse {
	status, err := s.node.Status()
	l.must(err)
	return append(status.Models, node.ModelInUse{})[0]
}

// checkServing compares what nodes serve with the output of cluster nodes, and that output with the
// releases.
func (l *life) checkServing() {
	type listed struct {
		Name, State, Trouble string
		Releases             []view.Delivery
	}
	var list struct{ Nodes []listed }
	c := new(commandLine).Cluster.Nodes
	c.ListFlags = l.flags()
	l.read(&list, c.Run)
	newest, first := l.last(lifeRelease.isLive), 0
	stable := l.last(func(r lifeRelease) bool { return r.isLive() && r.Canary == nil })
	// Nodes get no release older than a recalled one, except through a rollback.
	cut := l.last(func(r lifeRelease) bool { return r.Recalled && r.isPublished() }).Version
	if stable.Version < cut {
		stable = lifeRelease{}
	}
	for _, s := range l.shops {
		i := slices.IndexFunc(list.Nodes, func(n listed) bool { return n.Name == s.name })
		told := append(list.Nodes[i].Releases, view.Delivery{Version: new(uint64(0))})[0]
		if told.Due < stable.Version || told.Due > newest.Version {
			l.failf(ruleServes, "release %d is meant for %s, want %d to %d", told.Due, s.name,
				stable.Version, newest.Version)
		}
		if told.Due == newest.Version {
			first++
		}
		if n := list.Nodes[i]; s.node != nil && (n.State != "present" || n.Trouble != "") {
			l.failf(ruleServes, "%s runs, and is shown as %s %s", s.name, n.State, n.Trouble)
		}
		if s.node != nil {
			l.checkShop(s, told)
			l.checkRecalled(s)
		}
		if s.node != nil && l.kind.hasOrders() {
			l.checkProposals(s)
		}
	}
	if newest.Canary != nil && newest.Version > cut && !newest.moved &&
		(first < 2 || first == len(l.shops)) {
		l.failf(rulePrinted, "the canary is meant for %d nodes", first)
	}
}

func (l *life) checkShop(s *lifeShop, told view.Delivery) {
	served := l.serving(s)
	r, compares := l.release(served.Version), len(s.judged()) >= 3
	switch {
	case r.Version > 0 && !strings.Contains(fmt.Sprint(r.Variants), served.Digest):
		l.failf(ruleServes, "%s serves another file than those of release %d", s.name, r.Version)
	case told.VerifiedOnly && compares && told.Version != nil && *told.Version == told.Due &&
		// the node hides that it kept a better model
		served.Version < told.Due && l.release(told.Due).From == 0:
	case told.VerifiedOnly && compares && told.Version != nil && *told.Version > served.Version &&
		// likewise, for a release that a restore has lost
		l.release(*told.Version).Version == 0 && l.restores > 0:
	case told.VerifiedOnly && compares && told.Version != nil && *told.Version > served.Version &&
		// likewise, for a release that was deleted after the node had verified it
		told.State == "withdrawn" && l.release(*told.Version).Deleted &&
		l.release(*told.Version).From == 0 && *told.Version > told.Due:
	case len(l.releases) == 0 && l.restores > 0: // the restored federation has no model to show
	case told.Version == nil || *told.Version != served.Version:
		shown, _ := json.Marshal(told)
		l.failf(ruleServes, "%s serves release %d, and is shown as %s", s.name, served.Version, shown)
	case served.Version == told.Due:
	case strings.Contains(told.Reason, "lost when a backup was restored") && l.restores > 0:
	case served.Version > told.Due && told.State == "withdrawn" && !r.isLive():
	case told.Reason == "":
		l.failf(ruleServes, "%s serves release %d instead of %d", s.name, served.Version, told.Due)
	case l.release(told.Due).From > 0 || !compares: // other nodes may reject a worse model
		l.failf(rulePrinted, "%s does not take release %d: %s", s.name, told.Due, told.Reason)
	}
}

// collectAnswers requests predictions from each served model for all validation rows that it has
// not yet predicted.
func (l *life) collectAnswers() {
	if l.kind.baskets { // its metrics replay the past, which no request can do
		return
	}
	var evaluated []*rawRow
	for _, s := range l.shops {
		evaluated = append(evaluated, l.evaluated(s)...)
	}
	for _, s := range l.running() {
		served := l.serving(s)
		rows := slices.Concat(l.jobs[l.release(served.Version).Job].public, evaluated)
		rows = slices.DeleteFunc(rows, func(r *rawRow) bool { return l.answers[served.Digest][r] != nil })
		if served.Version == 0 || len(rows) == 0 {
			continue
		}
		reply, answers := l.ask(s, rows, false)
		digest := reply.Parameters.Digest
		if l.answers[digest] == nil {
			l.answers[digest] = map[*rawRow]servedAnswer{}
		}
		for i, r := range rows {
			l.answers[digest][r] = answers[i]
		}
	}
}

// metric evaluates a model from its served predictions. ok is false if no node has served them.
func (l *life) metric(digest string, rows []*rawRow) (value float64, ok bool) {
	if l.kind.baskets {
		return 0, false
	}
	var answers []servedAnswer
	for _, r := range rows {
		answers = append(answers, l.answers[digest][r])
		if l.answers[digest][r] == nil {
			return 0, false
		}
	}
	return l.kind.measure(rows, answers), true
}

// judgedOnFewer reports whether a release was evaluated on the newest rows only, for a valid
// reason. Only the nodes can determine which rows those are. TestAYear compares such metrics with
// served predictions.
func (r lifeRelease) judgedOnFewer() bool {
	return r.mayCut && r.NewestRows && int(r.Variants[0].Metrics["examples"]) < len(r.rows)
}

func (l *life) checkMetrics(r lifeRelease) {
	for _, v := range r.Variants {
		key := fmt.Sprint(r.Version, v.Digest)
		if !v.Published || l.checked[key] || r.judgedOnFewer() {
			continue
		}
		if len(r.shownRows) == 0 && len(r.rows) > 0 && len(v.Metrics) == 0 {
			continue
		}
		got, ok := l.metric(v.Digest, r.shownRows)
		if !ok {
			continue
		}
		l.checked[key] = true
		l.counts["metrics compared"]++
		if told := v.Metrics[l.kind.metric]; !(math.Abs(got-told) <= metricSlack) ||
			int(v.Metrics["examples"]) != len(r.shownRows) {
			l.failf(ruleMetric, "release %d reports %s %.3f on %v rows, and serves %.3f on %d", r.Version,
				l.kind.metric, told, v.Metrics["examples"], got, len(r.shownRows))
		}
	}
}

func (l *life) checkBetter(r lifeRelease) {
	if r.mustBeat == "" || l.checked[fmt.Sprint(r.Version)] || r.judgedOnFewer() {
		return
	}
	before, known := l.metric(r.mustBeat, r.rows)
	now, served := l.metric(r.digest(), r.rows)
	if !known || !served {
		return
	}
	l.checked[fmt.Sprint(r.Version)] = true
	l.counts["recurrences compared"]++
	if l.kind.sign*(now-before) < -metricSlack {
		l.failf(ruleBetter, "release %d has %s %.3f, the one before %.3f", r.Version, l.kind.metric, now,
			before)
	}
}

// checkRows checks that a shop has the rows that it was given, and can find its customers' rows.
func (l *life) checkRows(s *lifeShop) {
	if l.kind.hasOrders() {
		l.checkOrders(s)
	}
	status, err := s.node.Status()
	l.must(err)
	validation := len(s.judged())
	train := len(matureRows(s.rows())) - validation
	if status.Rows[store.Train] != train || status.Rows[store.Validation] != validation ||
		status.Rows[store.Held] != len(s.notes) {
		l.failf(rulePrinted, "%s has rows %v, want %d, %d and %d", s.name, status.Rows, train,
			validation, len(s.notes))
	}
	if l.kind.label != nil || l.kind.baskets || len(status.Models) == 0 {
		return
	}
	rows := []*rawRow{s.nextPurchase(s.train[0].customer), s.nextPurchase(s.train[len(s.train)-1].customer)}
	if s.erased != nil {
		rows = append(rows, s.nextPurchase(s.erased.customer))
	}
	_, want := l.ask(s, rows, false)
	_, got := l.ask(s, rows, true)
	for i, r := range rows {
		if !reflect.DeepEqual(got[i], want[i]) {
			l.failf(ruleCustomer, "%s answers %v for customer %d, who bought %v; want %v", s.name,
				got[i]["items"], r.customer, r.history, want[i]["items"])
		}
	}
}

func (l *life) exportLog() (path string) {
	f, c := l.flags(), new(commandLine).Audit.Export
	c.ContextFlag, c.OutputFlag, c.File, c.Force = f.ContextFlag, f.OutputFlag, l.path("bundle"), true
	l.read(new(any), c.Run)
	return l.path("bundle")
}

func (l *life) checkLog() {
	bundle := l.exportLog()
	if said, err := l.verify(bundle, "table"); err != nil {
		l.failf(ruleVerifies, "%s%v", said, err)
	}
	l.checkSpending(bundle)
	if l.kind.hasOrders() {
		l.checkExtensions()
	}
}

// verify runs choir audit verify and returns its output. Like read, it skips the command-line
// parser.
func (l *life) verify(bundle, output string, since ...string) (string, error) {
	c := new(commandLine).Audit.Verify
	c.Bundle, c.Root, c.Output, c.Since = bundle, l.root, output, since
	var said strings.Builder
	err := c.Run(&cli.Terminal{Out: &said, Err: &said})
	return said.String(), err
}
