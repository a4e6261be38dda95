package auditreport

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
)

// Tracer is an audit log, indexed for traces.
type Tracer struct {
	lineage        *audit.Lineage
	ledger         audit.Ledger
	capDelta       string // of the last policy; empty without a cap
	submitted      map[string]*audit.JobTerms
	termsInForce   oversight.Jobs
	decisions      map[string][]Decision   // by job
	attempts       map[string][]attempt    // by job
	releaseRecords map[*audit.Released]int // numbers of their records
	nodes          map[string]bool
	recalls        []*audit.Order
	records        []audit.Record
}

// NewTracer indexes the records of a verified log.
func NewTracer(records []audit.Record) *Tracer {
	tr := &Tracer{lineage: audit.LineageOf(records), submitted: map[string]*audit.JobTerms{},
		decisions: map[string][]Decision{}, nodes: map[string]bool{}, records: records,
		termsInForce: oversight.Jobs{}, attempts: map[string][]attempt{},
		releaseRecords: map[*audit.Released]int{}}
	for i, record := range records {
		tr.ledger.Read(record)
		tr.termsInForce.Read(record)
		switch r := record.(type) {
		case *audit.JobTerms:
			tr.submitted[r.Job] = r
		case *audit.RoundOpened:
			tr.addAttempt(i, r)
		case *audit.Released:
			tr.releaseRecords[r] = i
		case *audit.Enrolled:
			tr.nodes[r.Node] = true
		case *audit.Order:
			if r.Action == audit.OrderRecall {
				tr.recalls = append(tr.recalls, r)
			}
		case *audit.Decision:
			if r.Action == audit.DecidePolicy {
				tr.capDelta = r.Delta
			}
			tr.decisions[r.Job] = append(tr.decisions[r.Job], Decision{
				Action: r.Action, Officer: r.Officer, Reason: r.Reason,
				Time:  time.UnixMilli(r.TimeMS).UTC().Truncate(time.Second),
				Until: r.Limits.LastDay(), record: i, terms: r.Terms})
		}
	}
	return tr
}

// JobTrace is what the log says about a job, for the traced rounds.
type JobTrace struct {
	Name        string           `json:"job"`
	Terms       *oversight.Terms `json:"terms"` // of the last of these rounds
	Earlier     []TracedTerms    `json:"earlier_terms,omitempty"`
	SubmittedBy string           `json:"submitted_by,omitempty"`
	Decisions   []Decision       `json:"decisions"`
	Private     bool             `json:"private"`
	// of a private job: the most that a row of the traced nodes has spent in it, up to the log's end
	Epsilon float64 `json:"epsilon,omitempty"`
	Delta   float64 `json:"delta,omitempty"`
}

func (tr *Tracer) job(name string, nodes []string) JobTrace {
	j := JobTrace{Name: name, Terms: tr.termsInForce[name],
		Decisions: append([]Decision{}, tr.decisions[name]...)}
	terms := tr.submitted[name]
	if terms == nil {
		return j
	}
	j.SubmittedBy = terms.By
	if p, err := terms.Mechanism(); err == nil && tr.ledger.Accounts[name] != nil {
		j.Private, j.Delta = true, p.Delta
		for _, node := range nodes {
			j.Epsilon = max(j.Epsilon, tr.ledger.Accounts[name].Of(node).Epsilon(p.Delta))
		}
	}
	return j
}

// ReleaseTrace is the trace of a release.
type ReleaseTrace struct {
	Name       string          `json:"release"` // MODEL@VERSION
	Digest     string          `json:"digest"`  // of its first variant
	RollbackTo uint64          `json:"rollback_to,omitempty"`
	Recalled   bool            `json:"recalled"`
	Trainings  []TrainingTrace `json:"trainings"` // its own first
}

// TrainingTrace is what one job has contributed to a release.
type TrainingTrace struct {
	JobTrace
	Rounds   []uint64       `json:"rounds"`
	FirstDay string         `json:"first_day"`
	LastDay  string         `json:"last_day"`
	Nodes    map[string]int `json:"nodes"` // in how many of the rounds each counts
	// what it began with: a release, the digest of an operator's file, or neither for a random model
	StartRelease string `json:"start_release,omitempty"`
	StartFile    string `json:"start_file,omitempty"`
	// where the log had the weights of that file before
	CopyOf *OriginModel `json:"copy_of,omitempty"`
	// the file may be a copy of an earlier model: the log lacks the weights that would tell
	MayBeCopy bool `json:"may_be_copy,omitempty"`
}

// OriginModel names the model that an operator's file is a copy of.
type OriginModel struct {
	Release string `json:"release,omitempty"` // empty if only a round made it
	Variant string `json:"variant,omitempty"`
	Job     string `json:"job"`
	Round   uint64 `json:"round"`
}

func originModel(o *audit.Origin) *OriginModel {
	if o == nil {
		return nil
	}
	c := &OriginModel{Variant: o.Variant, Job: o.Job, Round: o.Round}
	if o.Release != nil {
		c.Release = releaseName(o.Release.Model, o.Release.Version)
	}
	return c
}

func releaseName(model string, version uint64) string {
	return fmt.Sprintf("%s@%d", model, version)
}

// Releases traces what a text names: MODEL@VERSION, a model for its newest release, the id of a
// prediction, or the digest of a variant. Only a digest can name several releases.
func (tr *Tracer) Releases(text string) (found []ReleaseTrace, _ error) {
	var named []*audit.Released
	names := releaseMatcher(text)
	for _, r := range tr.lineage.Releases {
		if r.Model == text {
			named = []*audit.Released{r}
		} else if names(r) {
			named = append(named, r)
		}
	}
	if len(named) == 0 {
		return nil, fmt.Errorf("no release in the audit log matches %.80q", text)
	}
	for _, r := range named {
		found = append(found, tr.release(r))
	}
	return found, nil
}

// predictionIDSize is the length of a prediction's id.
const predictionIDSize = 16

// releaseMatcher returns a function that reports whether a text names a release.
func releaseMatcher(text string) func(*audit.Released) bool {
	model, number, _ := strings.Cut(text, "@")
	version, _ := strconv.ParseUint(number, 10, 64)
	b, err := hex.DecodeString(text)
	return func(r *audit.Released) bool {
		switch {
		case err == nil && len(b) == predictionIDSize:
			return audit.Mark(r.Model, r.Version) == [audit.MarkSize]byte(b)
		case err == nil && len(b) == 32:
			return slices.ContainsFunc(r.Variants,
				func(v audit.Variant) bool { return v.Blob == [32]byte(b) })
		}
		return r.Model == model && r.Version == version
	}
}

func (tr *Tracer) release(r *audit.Released) ReleaseTrace {
	out := ReleaseTrace{Name: releaseName(r.Model, r.Version), Recalled: tr.recalled(r),
		RollbackTo: tr.lineage.RolledBackTo(r), Trainings: []TrainingTrace{}}
	if len(r.Variants) > 0 {
		out.Digest = hex.EncodeToString(r.Variants[0].Blob[:])
	}
	for _, t := range tr.lineage.Trainings(r) {
		x := TrainingTrace{JobTrace: tr.job(t.Job, slices.Collect(maps.Keys(t.Nodes))),
			Nodes: t.Nodes, Rounds: append([]uint64{}, t.Rounds...),
			FirstDay: t.From.String(), LastDay: t.To.String()}
		x.restrictTo(tr.lastAttempts(t.Job, t.Rounds), tr.releaseRecords[r])
		if s := t.Start; s != nil && s.Model != "" {
			x.StartRelease = releaseName(s.Model, s.Version)
		} else if s != nil {
			x.StartFile, x.SubmittedBy = hex.EncodeToString(s.Blob[:]), cmp.Or(x.SubmittedBy, s.By)
			x.CopyOf, x.MayBeCopy = originModel(t.Origin), t.Doubtful
		}
		out.Trainings = append(out.Trainings, x)
	}
	return out
}

// recalled reports whether an order has recalled a release's files.
func (tr *Tracer) recalled(r *audit.Released) bool {
	return len(r.Variants) > 0 && slices.ContainsFunc(tr.recalls, func(o *audit.Order) bool {
		return slices.Contains(o.Blobs, r.Variants[0].Blob)
	})
}

// NodeTrace is the trace of a node.
type NodeTrace struct {
	Name string `json:"node"`
	// over all private jobs, for the period that has spent most
	Epsilon  float64        `json:"epsilon"`
	Delta    float64        `json:"delta"`
	Jobs     []NodeJobTrace `json:"jobs"`
	Releases []string       `json:"releases"` // that have learnt from it, oldest first
	Recalled []string       `json:"recalled"` // those of them that were recalled
	// further releases that may have: they may be copies of models whose weights the log lacks
	PossibleReleases []string `json:"doubtful,omitempty"`
}

// NodeJobTrace is a job that has accepted a node's updates.
type NodeJobTrace struct {
	JobTrace
	Rounds []uint64 `json:"rounds"`
}

// Node traces a node.
func (tr *Tracer) Node(node string) (*NodeTrace, error) {
	if !tr.nodes[node] {
		return nil, fmt.Errorf("the audit log has no node %.80q", node)
	}
	delta := mechanism.TotalsDelta(tr.capDelta)
	n := &NodeTrace{Name: node, Epsilon: tr.ledger.Of(node).Epsilon(delta), Delta: delta,
		Jobs: tr.jobsOf(node), Releases: []string{}, Recalled: []string{}}
	influenced := tr.lineage.Taught(node)
	for _, r := range influenced.Releases {
		n.Releases = append(n.Releases, releaseName(r.Model, r.Version))
		if tr.recalled(r.Released) {
			n.Recalled = append(n.Recalled, releaseName(r.Model, r.Version))
		}
	}
	for _, r := range influenced.Doubtful {
		if !slices.Contains(n.Releases, releaseName(r.Model, r.Version)) {
			n.PossibleReleases = append(n.PossibleReleases, releaseName(r.Model, r.Version))
		}
	}
	return n, nil
}

func (tr *Tracer) jobsOf(node string) []NodeJobTrace {
	jobs, index := []NodeJobTrace{}, map[string]int{}
	open, accepted := map[string]int{}, map[string][]attempt{} // by job
	for _, record := range tr.records {
		if r, ok := record.(*audit.RoundOpened); ok {
			open[r.Job]++
		}
		b, ok := record.(*audit.BatchAccepted)
		if !ok || !slices.ContainsFunc(b.Accepted,
			func(a audit.Accepted) bool { return a.Node == node }) {
			continue
		}
		if _, known := index[b.Job]; !known {
			index[b.Job] = len(jobs)
			jobs = append(jobs, NodeJobTrace{JobTrace: tr.job(b.Job, []string{node})})
		}
		if j := &jobs[index[b.Job]]; len(j.Rounds) == 0 || j.Rounds[len(j.Rounds)-1] != b.Round {
			j.Rounds = append(j.Rounds, b.Round)
		}
		accepted[b.Job] = append(accepted[b.Job], tr.attempts[b.Job][open[b.Job]-1])
	}
	for i := range jobs {
		jobs[i].restrictTo(accepted[jobs[i].Name], 0)
	}
	return jobs
}
