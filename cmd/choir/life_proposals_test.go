package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/privacy/audit"
)

const (
	ruleProposed = "a node proposes the new values of ten customers, if owner and job allow it"
	ruleOwnTable = "a table lists only the values of its owner's schema and of its rows"
)

// valueColumn returns the name of the column whose list of values grows.
func (l *life) valueColumn() string {
	if l.kind.baskets {
		return "item"
	}
	return "way"
}

func (l *life) listedIn(s *schemas.Schema) []string {
	return s.Columns[schemas.ColumnIndex(s, l.valueColumn())].Categories
}

func (l *life) valueOf(r *rawRow) string {
	if l.kind.baskets {
		return r.label.(string)
	}
	return r.way
}

func (l *life) setValue(r *rawRow, value string) {
	if l.kind.baskets {
		r.label = value
	} else {
		r.way = value
	}
}

// newValue returns a value that no schema lists and no other step uses.
func (l *life) newValue(suffix string) string {
	return fmt.Sprint("w", l.taken[len(l.taken)-1].number, suffix)
}

// sellNewValues gives two shops values that no schema lists. Value a has ten customers, and b has
// nine with two rows each. Value c has ten, of whom one is too recent for a final label. The last
// customer, whom eraseCustomer may pick, has a and c, and is the only one with d.
func (l *life) sellNewValues() bool {
	for i, s := range []*lifeShop{pick(l, l.shops[:2]...), pick(l, l.shops[2:]...)} {
		l.tell("   at %s", s.name)
		rows, _ := l.drawRows(40, s.growth, false)
		for k, letter := range strings.Repeat("abbc", 9) + "addc" {
			l.setValue(rows[k], l.newValue(fmt.Sprintf("%d%c", i, letter)))
			rows[k].at -= lifeDelay + lifeDay
			if k >= 38 {
				rows[k].at = time.Now().Unix() - 60
			}
		}
		l.importOrPost(s, rows)
		s.train = append(s.train, rows...)
	}
	return true
}

// switchSharing has an owner add or remove the column's mark as shareable.
func (l *life) switchSharing() bool {
	s := pick(l, l.shops...)
	s.withholds = !s.withholds
	l.tell("   at %s, shareable: %v", s.name, !s.withholds)
	l.setSchema(s)
	return true
}

// updateJob gives a recurring job the newest schema file, which lacks the proposed values.
func (l *life) updateJob() bool {
	var recurring []string
	for name := range l.states {
		if l.jobs[name].recurs {
			recurring = append(recurring, name)
		}
	}
	slices.Sort(recurring)
	name := pick(l, recurring...)
	if name == "" {
		return false
	}
	l.writeJob(name, l.growth(), l.jobs[name].keys+pick(l, "", "\npersonalise: false"))
	out, ok := l.try("job update %s ./job.yaml -o json", name)
	if strings.Contains(out, `"replaces_release":true`) {
		job, served := l.jobs[name], l.last(lifeRelease.isPublished)
		if served.Job == name && !served.Deleted {
			l.failf(ruleBetter, "job %s need not beat its own release %d", name, served.Version)
		}
		job.replaces = served.digest()
		l.jobs[name] = job
	}
	if ok && l.decisions[name] == "approve" {
		l.decide("approve", name)
	}
	return ok
}

// hasSchema reports whether a release has the schema of the given version.
func (l *life) hasSchema(r lifeRelease, growth int) bool {
	if l.kind.hasOrders() { // updates and proposals change a job's schema
		return slices.Equal(l.listed[r.digest()], l.values[growth])
	}
	return l.jobs[r.Job].growth == growth
}

// frequentValues returns the values that a shop's rows and schema allow it to propose.
func (l *life) frequentValues(s *lifeShop) (values []string) {
	owners := map[string][]int64{}
	for _, r := range matureRows(s.rows()) {
		v := l.valueOf(r)
		if !s.withholds && len(owners[v]) < 10 && !slices.Contains(owners[v], r.customer) {
			owners[v] = append(owners[v], r.customer)
			if len(owners[v]) == 10 {
				values = append(values, v)
			}
		}
	}
	return values
}

// checkProposals compares the proposals in a shop's status with its rows.
func (l *life) checkProposals(s *lifeShop) {
	status, err := s.node.Status()
	l.must(err)
	allowed := l.frequentValues(s)
	if !s.pinned.IsZero() || l.mustBeSilent(status.Sent) {
		allowed = nil
	}
	for _, v := range allowed {
		l.proposable[[2]string{s.name, v}] = true
	}
	told := strings.Join(status.Told, "\n")
	for name, job := range l.jobs {
		_, line, _ := strings.Cut(told, "job "+name+", proposed values of "+l.valueColumn()+": ")
		line, _, _ = strings.Cut(line, "\n")
		proposed := strings.Fields(strings.ReplaceAll(line, ",", ""))
		for _, v := range proposed {
			if !slices.Contains(allowed, v) || !job.recurs || job.masked {
				l.failf(ruleProposed, "%s proposes %s for job %s", s.name, v, name)
			}
		}
		if !strings.Contains(told, "job "+name+": frequent new values") {
			continue
		}
		for _, v := range allowed {
			if !slices.Contains(l.values[l.growth()], v) && !slices.Contains(proposed, v) &&
				!l.wasAdded(name, v) {
				l.failf(ruleProposed, "%s does not propose %s for job %s", s.name, v, name)
			}
		}
	}
}

// wasAdded reports whether a job has ever gained a value, even if a restore has undone that.
func (l *life) wasAdded(job, value string) bool {
	if !l.added[[2]string{job, value}] {
		l.readExtensions()
	}
	return l.added[[2]string{job, value}]
}

// readExtensions returns the audit log's records of added values, and notes them for wasAdded.
func (l *life) readExtensions() (all []*audit.SchemaExtended) {
	for _, record := range l.records() {
		if e, ok := record.(*audit.SchemaExtended); ok {
			all = append(all, e)
			for _, a := range e.Added {
				for _, v := range a.Values {
					l.added[[2]string{e.Job, v}] = true
				}
			}
		}
	}
	l.counts["values added"] = len(l.added)
	return all
}

// checkExtensions checks that each logged value was its node's to propose. A job keeps such a value
// through updates, so it gains it only once.
func (l *life) checkExtensions() {
	gained := map[[2]string]bool{}
	for _, e := range l.readExtensions() {
		for _, a := range e.Added {
			for _, v := range a.Values {
				if !l.proposable[[2]string{a.Node, v}] || gained[[2]string{e.Job, v}] {
					l.failf(ruleProposed, "job %s gained %s from %s", e.Job, v, a.Node)
				}
				gained[[2]string{e.Job, v}] = true
			}
		}
	}
}

// checkValues checks that a shop's table has no value of another shop or of an erased customer.
func (l *life) checkValues(s *lifeShop) {
	if len(l.pending(s)) > 0 { // hidden rows keep their values
		return
	}
	for _, v := range schemas.WithoutPlaceholders(l.listedIn(l.storeOf(s).Schema())) {
		if !slices.Contains(l.values[s.growth], v) && !slices.Contains(s.replaced, v) &&
			!slices.ContainsFunc(s.rows(), func(r *rawRow) bool { return l.valueOf(r) == v }) {
			l.failf(ruleOwnTable, "the table of %s lists %s", s.name, v)
		}
	}
}
