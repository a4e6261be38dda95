package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/testutil/slowline"
	"choir.example/node/store"
)

// lifeOperation is a user action. It reports whether the action took place; a rejected action is
// not a test failure.
type lifeOperation struct {
	name   string
	weight int
	do     func(*life) bool
}

var lifeOperations = []lifeOperation{
	{"train", 5, func(l *life) bool { return l.submit("") }},
	{"train a canary", 2, func(l *life) bool { return l.submit("canary: 50%") }},
	{"train on", 1, func(l *life) bool { return l.submit("start: m") }},
	{"recur", 3, func(l *life) bool { return l.submit("every: 3m" + pick(l, "", "", "\ncanary: 50%")) }},
	{"recur and keep one release", 2, func(l *life) bool {
		return l.submit("every: 3m\nkeep_releases: 1")
	}},
	{"train for personal models", 2, func(l *life) bool { return l.submit("personalise: true") }},
	{"train with masks", 4, (*life).submitMasked},
	{"recur with masks", 1, func(l *life) bool {
		return l.submit("privacy: {updates: masked}\nevery: 3m")
	}},
	{"recur with masks while shops come and go", 1, (*life).churn},
	{"train with the codec", 4, (*life).submitCoded},
	{"train with few bits", 1, func(l *life) bool {
		return l.submit("compression: {bits: 11, rounding: stochastic}")
	}},
	{"train privately on a window", 2, (*life).submitWindowed},
	{"pin the peers", 1, (*life).pinPeers},
	{"require masks", 1, (*life).requireMasks},
	{"wait", 4, (*life).wait},
	{"import", 3, (*life).importSome},
	{"delete an import", 1, (*life).deleteImport},
	{"export again", 2, (*life).exportAgain},
	{"post rows", 2, (*life).postRows},
	{"fill another table", 1, (*life).fillAnotherTable},
	{"wait for outcomes", 1, (*life).waitForOutcomes},
	{"erase a customer", 2, (*life).eraseCustomer},
	{"order an erasure", 1, (*life).orderErasure},
	{"let rows expire", 1, (*life).letRowsExpire},
	{"grow the schema", 3, (*life).grow},
	{"push", 3, (*life).push},
	{"push an ONNX file", 2, (*life).pushONNX},
	{"train on with frozen layers", 2, (*life).submitFrozen},
	{"promote", 2, (*life).promote},
	{"roll back", 4, (*life).rollBack},
	{"delete a release", 1, (*life).deleteRelease},
	{"recall", 2, (*life).recall},
	{"control a job", 2, (*life).controlJob},
	{"add rounds", 2, (*life).addRounds},
	{"require an officer", 1, (*life).requireOfficer},
	{"approve", 2, func(l *life) bool { return l.decide("approve", l.someJob()) }},
	{"halt", 2, func(l *life) bool {
		return l.decide("halt", cmp.Or(pick(l, "", pick(l, l.releases...).Job), l.someJob()))
	}},
	{"trace a prediction", 1, (*life).tracePrediction},
	{"give feedback", 2, (*life).feedback},
	{"give feedback in parts", 2, (*life).feedbackInParts},
	{"narrow an offer", 2, (*life).narrow},
	{"switch a node", 3, (*life).switchNode},
	{"move a node", 1, (*life).moveNode},
	{"lose a machine", 1, (*life).loseMachine},
	{"succeed an old till", 1, (*life).succeedOldTill},
	{"slow and cut a line", 1, (*life).slowLine},
	{"replace the coordinator", 1, (*life).replaceCoordinator},
	{"compare heads", 2, (*life).compareHeads},
	{"ask a question", 3, (*life).askQuestion},
	{"read the report", 1, (*life).readReport},
	{"back up", 2, (*life).backUp},
	{"restore", 1, (*life).restore},
}

// operations returns the actions that the kind has in addition to lifeOperations.
func (k orderKind) operations() (all []lifeOperation) {
	if k.delayed {
		all = append(all, lifeOperation{"import an old export", 3, (*life).importOldExport},
			lifeOperation{"declare outcomes complete", 2, (*life).declareComplete},
			lifeOperation{"train privately on orders", 1, (*life).submitPrivate})
	}
	if k.baskets {
		all = append(all, lifeOperation{"cancel purchases", 4, (*life).cancelPurchases})
	}
	if k.hasOrders() {
		all = append(all, lifeOperation{"add lines to orders", 2, (*life).addLines},
			lifeOperation{"correct lines", 3, (*life).correctLines},
			lifeOperation{"sell new values", 4, (*life).sellNewValues},
			lifeOperation{"switch sharing", 2, (*life).switchSharing},
			lifeOperation{"update a job", 3, (*life).updateJob},
			lifeOperation{"restore rows", 2, (*life).restoreRows})
	}
	return all
}

func allOperations() []lifeOperation {
	return slices.Concat(lifeOperations, orderKind{delayed: true, baskets: true}.operations())
}

func operationNamed(name string) lifeOperation {
	all := allOperations()
	return all[slices.IndexFunc(all, func(op lifeOperation) bool { return op.name == name })]
}

// pick returns a random one of its arguments, or the zero value if there are none.
func pick[T any](l *life, of ...T) (one T) {
	draw := l.rng.Float64()
	if len(of) > 0 {
		one = of[int(draw*float64(len(of)))]
	}
	return one
}

func (l *life) someJob() string {
	return cmp.Or(pick(l, slices.Sorted(maps.Keys(l.states))...), "none")
}

func (l *life) someVersion() uint64 { return max(pick(l, l.releases...).Version, 1) }

// submit submits a good or a weak job, usually for the newest schema. The officer usually approves
// it.
func (l *life) submit(keys string) bool {
	growth := pick(l, l.growth(), l.growth(), max(l.growth()-1, 0))
	return l.submitAs(l.jobName(), growth, pick(l, pick(l, l.kind.good, l.kind.weak)...)+"\n"+keys)
}

// jobName returns the job name for the current step.
func (l *life) jobName() string { return fmt.Sprint("j", l.taken[len(l.taken)-1].number) }

func (l *life) writeJob(name string, growth int, keys string) {
	keys = fmt.Sprintf("schema: schema-%d.yaml\n%s", growth, keys)
	l.tell("   %s", strings.ReplaceAll(keys, "\n", "; "))
	l.writeJobFile("name: %s\nmodel: m\nseed: %d\nstudent_rows: 64\nstudent_epochs: 1\n%s\n", name,
		l.rng.Uint32(), keys)
}

// submitAs submits a job with the given keys for the given schema version.
func (l *life) submitAs(name string, growth int, keys string) bool {
	l.writeJob(name, growth, keys)
	if _, ok := l.try("job submit ./job.yaml --unmask"); !ok {
		return false
	}
	job := lifeJob{growth: growth, keys: keys, recurs: strings.Contains(keys, "every"),
		masked: strings.Contains(keys, "masked")}
	if r := l.last(lifeRelease.isPublished); r.Version > 0 && (r.Deleted || !l.hasSchema(r, growth)) {
		job.replaces = r.digest()
	}
	l.jobs[name] = job
	l.listJobs()
	if l.states[name].State == "" {
		l.failf(rulePrinted, "job %s is not listed", name)
	}
	l.mostlyApprove(name)
	return true
}

func (l *life) mostlyApprove(job string) {
	if l.required && l.rng.IntN(3) > 0 {
		l.decide("approve", job)
	}
}

// wait lets recurring jobs run once.
func (l *life) wait() bool {
	for range 3 {
		time.Sleep(time.Minute)
		l.settle()
	}
	return true
}

func (l *life) importSome() bool {
	s, part := pick(l, l.shops...), pick(l, store.Train, store.Validation)
	wrong, n := part == store.Train && l.rng.IntN(2) == 0, 40
	if wrong {
		n = 800
	}
	l.tell("   %d rows for %s at %s, wrong: %v", n, part, s.name, wrong)
	l.setSchema(s)
	l.importRows(s, part, n, wrong)
	return true
}

// deleteImport deletes one of a shop's imports of training rows, other than the initial one.
func (l *life) deleteImport() bool {
	s := pick(l, slices.DeleteFunc(slices.Clone(l.shops),
		func(s *lifeShop) bool { return len(s.imports) < 2 })...)
	if s == nil {
		return false
	}
	i := 1 + l.rng.IntN(len(s.imports)-1)
	gone := s.imports[i]
	l.tell("   %d rows at %s", len(gone.rows), s.name)
	if s.node == nil {
		l.choir("data delete --config ./%s.yaml --table %s --yes %s", s.name, l.table(), gone.id)
	} else {
		_, err := l.storeOf(s).Delete(gone.id)
		l.must(err)
	}
	s.imports = slices.Delete(s.imports, i, i+1)
	s.train = slices.DeleteFunc(s.train, func(r *rawRow) bool { return slices.Contains(gone.rows, r) })
	s.erased = gone.rows[0]
	return true
}

// grow adds a category or item at the start, in the middle or at the end of the schema's list. One
// shop may keep the old schema.
func (l *life) grow() bool {
	old := l.values[l.growth()]
	grown := slices.Insert(slices.Clone(old), pick(l, 0, len(old)/2, len(old)), fmt.Sprint("v", len(old)))
	l.values = append(l.values, grown)
	l.writeSchema()
	shops := l.shops[l.rng.IntN(2):]
	for _, s := range shops {
		l.setSchema(s)
	}
	l.tell("   %v at %d shops", grown, len(shops))
	return true
}

// push pushes the last model of a job, to be evaluated by the nodes or on public rows.
func (l *life) push() bool {
	from, flags := l.someJob(), pick(l, "", "", "--canary 50%")
	if _, ok := l.try("job model %s --to ./model.safetensors --force", from); !ok ||
		l.jobs[from].otherInputs {
		return false
	}
	job := lifeJob{growth: l.jobs[from].growth}
	if l.rng.IntN(2) == 0 {
		var text string
		job.public, text = l.drawRows(100, job.growth, false)
		if l.kind.delayed {
			reportLabels(job.public, newestTime(job.public))
			job.public = l.withHistory(matureRows(job.public), job.public)
		}
		flags += " --validation " + l.write("public.csv", "%s", text)
	}
	return l.pushAs(job, "./model.safetensors "+flags)
}

// pushAs pushes a file with the given flags, and records the resulting job.
func (l *life) pushAs(job lifeJob, arguments string) bool {
	out, ok := l.try("model push %s --name m --unmask -o json", arguments)
	l.listJobs()
	pushed := ""
	for name := range l.states {
		if _, known := l.jobs[name]; !known {
			l.jobs[name], pushed = job, name
		}
	}
	if ok {
		l.printedRelease(out)
	} else {
		l.listReleases()
		if pushed != "" { // the release must not appear before the approval
			l.mostlyApprove(pushed)
		}
	}
	return ok
}

// printedRelease returns the release that a command has printed. The release must be listed and
// published.
func (l *life) printedRelease(out string) lifeRelease {
	var printed struct{ Version, Release uint64 } // push prints its job's status repeatedly
	for line := range strings.Lines(out) {
		l.must(json.Unmarshal([]byte(line), &printed))
	}
	printed.Version = cmp.Or(printed.Version, printed.Release)
	l.listReleases()
	listed := l.release(printed.Version)
	if !listed.isLive() {
		l.failf(rulePrinted, "release %d is listed as %+v", printed.Version, listed)
	}
	return listed
}

func (l *life) rollBack() bool {
	to, before := l.someVersion(), len(l.releases)
	out, ok := l.try("model rollback m --to %d -o json %s", to, pick(l, "", "", "", "--canary 50%"))
	if !ok {
		return false
	}
	if r := l.printedRelease(out); r.digest() != l.release(to).digest() || len(l.releases) == before {
		l.failf(rulePrinted, "release %d does not bring back release %d", r.Version, to)
	}
	return true
}

func (l *life) promote() bool {
	out, ok := l.try("model promote m --force -o json")
	if ok && l.printedRelease(out).Canary != nil {
		l.failf(rulePrinted, "the promoted release is still a canary")
	}
	return ok
}

func (l *life) deleteRelease() bool {
	version := l.someVersion()
	_, ok := l.try("model delete m --version %d --yes", version)
	l.listReleases()
	if ok && !l.release(version).Deleted {
		l.failf(rulePrinted, "release %d is not deleted", version)
	}
	return ok
}

func (l *life) controlJob() bool {
	name, action := l.someJob(), pick(l, "stop", "delete --yes", "continue --rounds 1")
	_, ok := l.try("job %s %s", action, name)
	if ok && strings.HasPrefix(action, "continue") {
		l.outgrown(name)
	}
	l.settle()
	if state := l.states[name].State; ok &&
		((state == "stopped") != (action == "stop") || (state == "") != (action == "delete --yes")) {
		l.failf(rulePrinted, "after %s job %s is %q", action, name, state)
	}
	return ok
}

func (l *life) requireOfficer() bool {
	l.choir("cluster policy --officer required --context ./olga")
	l.listReleases() // earlier releases need no approval
	l.required = true
	return true
}

func (l *life) decide(decision, job string) bool {
	_, ok := l.try("job %s %s --context ./olga", decision, job)
	if ok {
		l.decisions[job] = decision
	}
	return ok
}

// anotherLike returns a copy of a random row to use as feedback. It includes the customer only for
// a recommender, or if the row is another line of an order.
func (l *life) anotherLike(s *lifeShop) rawRow {
	row := *pick(l, s.train...)
	if l.kind.hasOrders() {
		if l.kind.baskets {
			row = l.newOrder(row.customer)
		}
		row = *l.lineOf(&row, l.rng.IntN(len(l.values[s.growth])), 1)
		row.id = 0
		return row
	}
	row.id, row.at = 0, 0
	if l.kind.label != nil {
		row.customer = 0
	}
	return row
}

// feedback reports the outcome of a prediction, which the node stores as a row.
func (l *life) feedback() bool {
	s := l.servingShop()
	if s == nil {
		return false
	}
	row := l.anotherLike(s)
	if l.kind.label == nil {
		row.history, row.label = s.nextPurchase(row.customer).history, pick(l, l.values[s.growth]...)
	}
	if l.kind.hasOrders() && l.rng.IntN(2) == 0 {
		l.setValue(&row, l.newValue("f"))
	}
	reply, _ := l.ask(s, []*rawRow{&row}, true)
	refusal := l.post(s, "feedback",
		map[string]any{"prediction_id": reply.Parameters.Prediction, "outcome": row.label}, new(any))
	l.tell("   %+v at %s %s", row, s.name, refusal)
	if refusal == "" {
		l.keepFeedback(s, &row)
	}
	return refusal == ""
}

// switchNode switches a shop off or, if one is already off, switches that shop on.
func (l *life) switchNode() bool {
	s := pick(l, l.shops...)
	if i := slices.IndexFunc(l.shops, func(s *lifeShop) bool { return s.node == nil }); i >= 0 &&
		l.rng.IntN(3) > 0 {
		s = l.shops[i]
	}
	l.tell("   %s, on: %v", s.name, s.node == nil)
	if s.node == nil {
		l.switchOn(s)
		return true
	}
	s.stop()
	s.node = nil
	return true
}

func (l *life) slowLine() bool {
	s := pick(l, l.shops...)
	l.tell("   of %s", s.name)
	s.line.Set(slowline.Shape{Up: 256, Down: 1024, RoundTrip: 300 * time.Millisecond})
	s.line.Cut(time.Second)
	return true
}

// replaceCoordinator moves the federation to a new coordinator, on one of two addresses.
func (l *life) replaceCoordinator() bool {
	stop, address := l.stopCoordinator, "127.0.0.1:1"
	if address == l.address {
		address = "127.0.0.1:2"
	}
	l.joinCoordinator(address)
	l.choir("cluster approve c%d %s", l.coordinators, lifeRoot)
	time.Sleep(10 * time.Second)
	l.choir("cluster status")
	l.choir("cluster status --context ./olga")
	l.choir("cluster remove c%d --yes", l.coordinators-1)
	time.Sleep(10 * time.Second)
	stop()
	for _, s := range l.running() {
		s.knows = address
	}
	return true
}

func (l *life) backUp() bool {
	l.choir("cluster backup ./backup --force --passphrase-file ./pass")
	l.backup = l.lifeCentre.clone()
	return true
}

// restore simulates losing the coordinator and restores it from a backup. A restore drops approvals
// and keeps halts.
func (l *life) restore() bool {
	if l.backup == nil {
		return false
	}
	l.stopCoordinator()
	l.configureCoordinator(l.address)
	l.restores++
	l.choir("cluster restore ./backup --config ./c.yaml --backup-passphrase-file ./pass --number %d %s",
		l.restores, lifeRoot)
	l.lifeCentre = *l.backup.clone()
	maps.DeleteFunc(l.decisions, func(_, decision string) bool { return decision == "approve" })
	l.startCoordinator(nil)
	return true
}
