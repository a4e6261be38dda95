package auditreport

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// builder builds a Report by reading the log one record at a time.
type builder struct {
	*Report
	index    int    // index of the current record
	day      string // day of the current record
	inPeriod bool   // true if day is in the date range that the report covers
	ledger   audit.Ledger
	jobs     map[string]*Job
	nodes    map[string]*Node
	// firstInPeriod is the number of log records that precede the report's date range.
	firstInPeriod int
	maskings      Maskings
	requiredMasks audit.Masks     // secure aggregation settings that the policy requires
	policy        *audit.Decision // current policy; nil until one is set
	// releases counts the releases in the report's date range, excluding rollbacks.
	releases int
	actState
}

// New builds a report from the records of a verified audit log, for the date range in cfg. The
// oldest records in a log may have no date. They are included if they could fall within that range.
func New(records []audit.Record, cfg Config) *Report {
	r := builder{jobs: map[string]*Job{}, nodes: map[string]*Node{}, Report: &Report{
		Root: cfg.Root, Records: len(records), From: cfg.From, To: cfg.To, AsOf: cfg.AsOf,
		Delta: 1e-5, Policy: []Event{}, Jobs: []*Job{}, Nodes: []Node{}, Incidents: []Event{},
		Deleted: []Event{}, Erasures: []oversight.Order{}, Recalls: []oversight.Order{},
		Withdrawals: []Event{}, Successions: []Event{}, Unit: oversight.UnitNote,
		OutsideRounds: newOutsideRounds(),
	}}
	if cfg.AsOf != "" {
		r.AsOfBasis = SignersClaim
	}
	r.maskings = Maskings{}
	r.initActs(records)
	genesis := records[0].(*audit.Genesis)
	r.Cluster, r.inPeriod = genesis.Cluster, true
	end, day, dated := 0, dayOf(genesis.TimeMS), false
	// Find the last record in the report's date range. Do not stop at the first later date, because
	// a wrong clock can put dates out of order.
	for i, record := range records {
		if d, ok := record.(*audit.Dated); ok {
			day = dayOf(d.TimeMS)
			if !dated {
				r.inPeriod, dated = cfg.From <= day, true
			}
		}
		if restored, ok := record.(*audit.Restored); ok {
			day = dayOf(restored.TimeMS)
		}
		if cfg.To == "" || day <= cfg.To {
			end = i + 1
		}
	}
	for i, record := range records[:end] {
		r.index = i
		r.ledger.Read(record)
		r.maskings.Read(record)
		r.readActs(record)
		r.readFederation(record)
		r.readMembership(record)
		r.readJob(record)
		r.readOutsideRounds(record)
		if !r.inPeriod {
			r.firstInPeriod++
		}
	}
	r.Jobs = slices.DeleteFunc(r.Jobs, func(j *Job) bool { return !j.active })
	// Add the privacy policy to the report. The loop above normally does this, but not if the
	// report's date range contains no log records.
	r.OutsideRounds.recordPolicy()
	r.OutsideRounds.addDevices()
	r.addNodes()
	r.addOrders(records[:end])
	r.Summary = r.summary()
	return r.Report
}

func dayOf(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.DateOnly) }

func (r *builder) readFederation(record audit.Record) {
	switch x := record.(type) {
	case *audit.Dated:
		r.day = dayOf(x.TimeMS)
		r.inPeriod = r.From <= r.day
	case *audit.OfficerRequired:
		r.requireOfficer()
		r.add(&r.Policy, "officer approval is required by the configuration of coordinator %s",
			x.Coordinator)
	case *audit.OfficerAdmitted:
		r.add(&r.Policy, "officer %s admitted (key %x)", x.Name, x.Key[:8])
	case *audit.Decision:
		r.readDecision(x)
	case *audit.Incident:
		where := ""
		if x.Job != "" {
			where = fmt.Sprintf(" in round %d of job %s", x.Round, x.Job)
		}
		if words, ok := incidentFormats[x.Reason]; ok {
			r.addIfInPeriod(&r.Incidents, words, x.Node, where)
		} else {
			r.addIfInPeriod(&r.Incidents, "a request from node %s was rejected%s: %s",
				x.Node, where, x.Reason)
		}
	case *audit.NodeRevoked:
		r.addIfInPeriod(&r.Incidents, "node %s was revoked", x.Node)
	case *audit.Restored:
		r.day = dayOf(x.TimeMS)
		r.inPeriod = r.From <= r.day
		r.addIfInPeriod(&r.Incidents, "restored from a backup on %s: later records are lost, "+
			"and jobs submitted after the backup are not counted here", dayOf(x.TimeMS))
	case *audit.ReleaseDeleted:
		r.addIfInPeriod(&r.Deleted, "the coordinators' files of release %d of model %s",
			x.Version, x.Model)
	}
}

func (r *builder) readDecision(d *audit.Decision) {
	key := seal.KeyFingerprint(d.Key)
	by := fmt.Sprintf("by officer %s (key %x)%s", d.Officer, key[:8], reasonSuffix(d.Reason))
	switch d.Action {
	case audit.DecidePolicy:
		if d.DecidesMasks() {
			r.requiredMasks = d.Masks
		}
		inForce := *d
		inForce.Masks, r.policy = r.requiredMasks, &inForce
		r.add(&r.Policy, "%s; set %s", inForce.Policy(), by)
		r.Delta = protect.TotalsDelta(d.Delta)
	case audit.DecideApprove:
		j := r.job(d.Job)
		r.add(&j.Events, "approved%s%s %s", j.approve(d), untilSuffix(d.Limits), by)
	case audit.DecideHalt:
		r.add(&r.job(d.Job).Events, "halted %s", by)
	}
}

func (r *builder) readJob(record audit.Record) {
	switch x := record.(type) {
	case *audit.JobSubmitted:
		r.jobs[x.Job] = &Job{Name: x.Job, Terms: r.terms[x.Job],
			ApprovedBy: []string{}, Events: []Event{}, Rounds: []*Round{}}
		r.Jobs = append(r.Jobs, r.job(x.Job))
	case *audit.JobTerms:
		j := r.job(x.Job)
		j.Purpose = x.Purpose
		if m, masked := x.Masking(); masked {
			j.Masks = (*Masks)(&m)
		}
		if p, err := x.Mechanism(); err == nil && x.Protects() {
			j.Privacy, j.Unit, j.SharedNoise = &p, mechanism.Unit(p), newSharedNoise(p)
		}
		if x.IsQuery() {
			r.add(&j.Events, "query submitted by %s; minimum cohort: %d", x.By, x.MinimumCohort)
			break
		}
		r.add(&j.Events, "submitted by %s; rounds: %d, minimum cohort: %d",
			x.By, x.Rounds, x.MinimumCohort)
	case *audit.JobUpdated:
		r.readUpdate(r.job(x.Terms.Job), x)
	case *audit.UpdateSettled:
		r.settleUpdate(r.job(x.Job), x)
	case *audit.SchemaExtended:
		r.add(&r.job(x.Job).Events, "%s", oversight.DescribeExtension(x))
	case *audit.StartModel:
		r.add(&r.job(x.Job).Events, mechanism.WarmStartCaveat)
	case *audit.Baseline:
		if x.Start != [32]byte{} {
			r.add(&r.job(x.Job).Events, "continued training from release %d of model %s", x.Version, x.Model)
		}
	case *audit.RunPlanned:
		if x.FromScratch {
			r.add(&r.job(x.Job).Events, "restarted training from scratch at round %d and collected new "+
				"statistics", x.Began)
		}
	case *audit.RoundOpened:
		r.openRound(r.job(x.Job), x)
	case *audit.Admitted:
		j := r.job(x.Job)
		for _, name := range x.Devices {
			j.lastRound.Invited = insertSorted(j.lastRound.Invited, name)
		}
		r.noteInvited(j, x.Devices)
	case *audit.BatchAccepted:
		j := r.job(x.Job)
		for _, u := range x.Accepted {
			j.lastRound.Accepted = insertSorted(j.lastRound.Accepted, u.Node)
			if j.isQuery() {
				r.node(u.Node).Queries++
			}
		}
	case *audit.RoundClosed:
		r.job(x.Job).lastRound.State = "closed"
	case *audit.RoundAbandoned:
		r.job(x.Job).lastRound.State = "abandoned"
	case *audit.WrittenOff:
		r.add(&r.job(x.Job).Events, "after a restore, the privacy budgets of %d nodes were charged "+
			"up to round %d", len(x.Nodes), x.To)
	case *audit.Released:
		// If a person caused this release, it is a rollback. Report the person's action instead of
		// a new release.
		if r.act.Text != "" {
			r.add(&r.job(x.Job).Events, "%s", r.act.Text)
			break
		}
		if r.inPeriod {
			r.releases++
		}
		r.add(&r.job(x.Job).Events, "created release %d of model %s from round %d",
			x.Version, x.Model, x.Round)
	case *audit.JobEnded:
		r.add(&r.job(x.Job).Events, "%s%s", x.State, reasonSuffix(x.Reason))
	case *audit.JobControlled:
		switch x.Action {
		case "delete":
			r.addIfInPeriod(&r.Deleted, "job %s and the models of its rounds", x.Job)
		case audit.ActionRegroup:
			r.add(&r.job(x.Job).Events, "the fixed sets of nodes were regrouped: sums from before and "+
				"after the change can be subtracted from each other")
		case audit.ActionBacktested:
			r.add(&r.job(x.Job).Events, "ended its backtest, whose model is never released")
		case "continue":
			r.add(&r.job(x.Job).Events, "continued; extra rounds: %d", x.Rounds)
		}
	}
}

func (r *builder) openRound(j *Job, x *audit.RoundOpened) {
	j.lastRound = &Round{Round: x.Round, Attempt: x.Attempt, Day: r.day, State: "open",
		Invited: x.Cohort, Accepted: []string{}, Epsilon: map[string]float64{},
		HonestPeers: map[string]float64{}, Masking: r.maskings[j.Name]}
	if r.inPeriod {
		j.Rounds = append(j.Rounds, j.lastRound)
		j.recordTerms(j.lastRound)
		j.unmasked = j.unmasked || j.Masks == nil
		j.unapproved = j.unapproved || len(j.ApprovedBy) == 0
	}
	r.noteInvited(j, x.Cohort)
}

// noteInvited records what the job's last round costs the given nodes.
func (r *builder) noteInvited(j *Job, nodes []string) {
	account, byRounds := r.ledger.Accounts[j.Name], map[int64]float64{}
	for _, node := range nodes {
		invited := r.node(node)
		if j.isQuery() {
			continue
		}
		if j.Privacy == nil {
			invited.Unprotected = insertSorted(invited.Unprotected, j.Name)
			continue
		}
		invited.Units = insertSorted(invited.Units, j.Unit)
		n := account.Paid[node].Rounds
		if _, known := byRounds[n]; !known {
			byRounds[n] = account.Cost(n).Epsilon(j.Privacy.Delta)
		}
		j.lastRound.Epsilon[node] = byRounds[n]
		j.lastRound.maxEpsilon = max(j.lastRound.maxEpsilon, byRounds[n])
		if s := j.SharedNoise; s != nil {
			j.lastRound.HonestPeers[node] = s.entry.Add(s.round.Times(n)).Epsilon(j.Privacy.Delta)
		}
	}
}

// job returns the named job. If the current record is in the report's date range, it also marks the
// job as active, so that the report includes it.
func (r *builder) job(name string) *Job {
	j := r.jobs[name]
	j.active = j.active || r.inPeriod
	return j
}

func (r *builder) add(to *[]Event, format string, args ...any) {
	*to = append(*to, Event{r.day, r.index, fmt.Sprintf(format, args...), r.act.Time, r.act.By})
}

func (r *builder) addIfInPeriod(to *[]Event, format string, args ...any) {
	if r.inPeriod {
		r.add(to, format, args...)
	}
}

// insertSorted adds a name to a sorted set.
func insertSorted(set []string, name string) []string {
	if i, has := slices.BinarySearch(set, name); !has {
		return slices.Insert(set, i, name)
	}
	return set
}

func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}
