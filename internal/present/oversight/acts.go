package oversight

import (
	"cmp"
	"fmt"
	"time"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// Act is an action by a person, such as an operator or an officer, as recorded in the audit log.
type Act struct {
	Record int `json:"record"`
	// Day is the UTC date of the action, such as 2026-03-31. Records from before protocol version 3
	// have no date. For such a record, Day is the last date that appears before it in the log, and
	// the true date may be later.
	Day  string `json:"day,omitempty"`
	Time string `json:"time,omitempty"` // RFC 3339, to the second; absent before protocol version 3
	// By is the person who acted, such as "operator ada". It is often empty for actions that were
	// recorded before protocol version 3.
	By   string `json:"by,omitempty"`
	Text string `json:"text"`
	// Changes is set for a job update. It lists the differences from the job terms that were in
	// force when the update was submitted.
	Changes []Change `json:"changes,omitempty"`
}

// Acts returns the actions by people in the audit log records, oldest first.
func Acts(records []audit.Record) []Act {
	acts, day, holders := []Act{}, "", map[[32]byte]string{}
	var before audit.Record
	jobs := Jobs{}
	for i, record := range records {
		jobs.Read(record)
		person, _ := before.(*audit.Acted)
		a := Act{Record: i, Day: day}
		switch r := record.(type) {
		case *audit.Dated:
			day = formatTime(r.TimeMS)[:len(time.DateOnly)]
		case *audit.Acted:
			holders[r.Certificate] = Person(r)
		case *audit.Restored:
			a.By, a.Time = "the holder of the root key", formatTime(r.TimeMS)
		}
		if person != nil {
			a.By, a.Time = Person(person), formatTime(person.TimeMS)
		}
		if a.Time != "" {
			a.Day = a.Time[:len(time.DateOnly)]
		}
		if a.Time != "" || audit.IsAct(before, record) {
			var after audit.Record
			if i+1 < len(records) {
				after = records[i+1]
			}
			a.Text = format.OneLine(describe(record, after, holders))
			a.addChanges(record, jobs)
			if a.By == "" {
				a.By = format.OneLine(legacyPerson(record, after))
			}
			acts = append(acts, a)
		}
		before = record
	}
	return acts
}

// addChanges records in the Act which job terms a job update changed. It does nothing if the record
// is not a job update, or if the job's earlier terms are unknown.
func (a *Act) addChanges(record audit.Record, jobs Jobs) {
	r, ok := record.(*audit.JobUpdated)
	if !ok || jobs[r.Terms.Job] == nil {
		return
	}
	t := jobs[r.Terms.Job]
	a.Changes = t.Changes(t.Update)
	a.Text += ": " + DescribeChanges(a.Changes)
}

// Person returns the role and name of the person who acted, such as "operator ada".
func Person(r *audit.Acted) string { return r.Role + " " + r.Name }

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// legacyPerson returns the person responsible for an action recorded before protocol version 3, or
// "" if the records do not name one.
func legacyPerson(record, after audit.Record) string {
	switch r := record.(type) {
	case *audit.Decision:
		return "officer " + r.Officer
	case *audit.RolledOut:
		return "operator " + r.By
	}
	if terms, ok := after.(*audit.JobTerms); ok {
		return "operator " + terms.By
	}
	return ""
}

// describe returns the text for the action in an audit record. `after` is the next record in the
// log, which may hold further details. `holders` maps each certificate fingerprint from earlier
// actions to the person who holds it.
func describe(record, after audit.Record, holders map[[32]byte]string) string {
	switch r := record.(type) {
	case *audit.TokenCreated:
		return fmt.Sprintf("created token %s for a %s", r.ID, r.Role)
	case *audit.TokenRevoked:
		return "revoked token " + r.ID
	case *audit.NodeRevoked:
		return "revoked node " + r.Node
	case *audit.PersonRevoked:
		who := cmp.Or(holders[r.Fingerprint], "a person")
		if h, ok := after.(*audit.Holder); ok {
			who = h.Role + " " + h.Name
		}
		return fmt.Sprintf("revoked %s (certificate %x)", who, r.Fingerprint[:8])
	case *audit.OfficerAdmitted:
		return fmt.Sprintf("admitted officer %s (key %x)", r.Name, r.Key[:8])
	case *audit.CoordinatorApproved:
		return "approved coordinator " + r.Coordinator.Name
	case *audit.CoordinatorRemoved:
		return "removed coordinator " + r.Name
	case *audit.CoordinatorRenewed:
		return "renewed coordinator " + r.Name
	case *audit.RootRotated:
		return "rotated the root key"
	case *audit.Restored:
		return "restored the federation from a backup"
	case *audit.JobSubmitted:
		if terms, ok := after.(*audit.JobTerms); ok && terms.IsQuery() {
			return format.OneLine(fmt.Sprintf("submitted %s on table %s: %s", r.Job, terms.Scope.Table,
				terms.Scope.Question))
		}
		return "submitted job " + r.Job
	case *audit.JobUpdated:
		return "updated job " + r.Terms.Job
	case *audit.UpdateSettled:
		return "withdrew the update of job " + r.Job
	case *audit.JobControlled:
		return describeControl(r)
	case *audit.ReleaseDeleted:
		return fmt.Sprintf("deleted release %d of model %s", r.Version, r.Model)
	case *audit.RolledOut:
		return describeRollout(r)
	case *audit.Decision:
		return describeDecision(r)
	case *audit.Order:
		return describeOrder(r)
	}
	return record.Kind().String()
}

func describeControl(r *audit.JobControlled) string {
	switch r.Action {
	case "continue":
		return fmt.Sprintf("continued job %s; extra rounds: %d", r.Job, r.Rounds)
	case "keep":
		return fmt.Sprintf("changed how many models job %s keeps", r.Job)
	case audit.ActionRoutine:
		return "changed the time of day or keep_releases of job " + r.Job
	case audit.ActionRegroup:
		return "regrouped job " + r.Job
	case "stop":
		return "stopped job " + r.Job
	}
	return r.Action + "d job " + r.Job // adding "d" gives "paused", "resumed" or "deleted"
}

func describeRollout(r *audit.RolledOut) string {
	switch {
	case r.From > 0 && r.Forced:
		return fmt.Sprintf("released the held release %d of model %s (as release %d, for %d %% of the nodes)",
			r.From, r.Model, r.Version, r.Percent)
	case r.From > 0:
		return fmt.Sprintf("rolled model %s back to release %d (republished as release %d, for %d %% "+
			"of the nodes)",
			r.Model, r.From, r.Version, r.Percent)
	case r.Forced:
		return fmt.Sprintf("promoted release %d of model %s by force", r.Version, r.Model)
	}
	return fmt.Sprintf("promoted release %d of model %s", r.Version, r.Model)
}

func describeDecision(d *audit.Decision) (text string) {
	switch d.Action {
	case audit.DecidePolicy:
		text = "set the policy to " + d.Policy()
	case audit.DecideHalt:
		text = "halted job " + d.Job
	default:
		text = "approved job " + d.Job
	}
	if d.Limits.Until != 0 {
		text += " until " + d.Limits.LastDay()
	}
	if d.Reason != "" {
		text += ": " + d.Reason
	}
	return text
}

// Within reports whether the action may have happened between the dates `from` and `to`, inclusive.
// An empty date means no limit.
func (a Act) Within(from, to string) bool {
	return a.Day == "" || from <= a.Day && (to == "" || a.Day <= to)
}

func describeOrder(o *audit.Order) string {
	if o.Action == audit.OrderRecall {
		return fmt.Sprintf("recalled release %d of model %s (order %d)", o.Version, o.Model, o.Number)
	}
	if o.Action == audit.OrderClose {
		return fmt.Sprintf("closed node %s as unverified (order %d): %s", o.Nodes[0], o.Number, o.Reason)
	}
	return fmt.Sprintf("ordered an erasure (order %d)", o.Number)
}
