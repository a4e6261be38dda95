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

// Tracer looks up the lineage of releases, predictions and nodes in an indexed audit log.
type Tracer struct {
	lineage *audit.Lineage
	ledger  audit.Ledger
	// capDelta is the delta of the (epsilon, delta) limit in the latest privacy policy. It is empty
	// if the policy sets no limit.
	capDelta       string
	submitted      map[string]*audit.JobTerms
	termsInForce   oversight.Jobs
	decisions      map[string][]Decision   // officers' decisions, keyed by job name
	attempts       map[string][]attempt    // attempts at rounds, keyed by job name
	releaseRecords map[*audit.Released]int // index of each release's record in the log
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

// JobTrace describes a job as it was during the rounds that a trace covers. These are the rounds
// that produced a release, or the rounds that a node contributed to.
type JobTrace struct {
	Name string `json:"job"`
	// Terms holds the job terms that were in force in the last round that the trace covers.
	Terms       *oversight.Terms `json:"terms"`
	Earlier     []TracedTerms    `json:"earlier_terms,omitempty"`
	SubmittedBy string           `json:"submitted_by,omitempty"`
	Decisions   []Decision       `json:"decisions"`
	Private     bool             `json:"private"`
	// Epsilon is the highest privacy loss that the job has caused for any row on the nodes in this
	// trace. It covers the whole log, including later rounds, and is set only for private jobs.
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

// ReleaseTrace is the lineage of a release: the jobs, rounds and nodes that produced it.
type ReleaseTrace struct {
	Name       string `json:"release"` // MODEL@VERSION
	Digest     string `json:"digest"`  // digest of the first variant
	RollbackTo uint64 `json:"rollback_to,omitempty"`
	Recalled   bool   `json:"recalled"`
	// Trainings lists the jobs that contributed to the release, starting with the job that produced
	// it.
	Trainings []TrainingTrace `json:"trainings"`
}

// TrainingTrace describes one job's contribution to a release.
type TrainingTrace struct {
	JobTrace
	Rounds   []uint64       `json:"rounds"`
	FirstDay string         `json:"first_day"`
	LastDay  string         `json:"last_day"`
	Nodes    map[string]int `json:"nodes"` // number of rounds that each node contributed to
	// StartRelease and StartFile identify the initial model: a release, or the digest of a file
	// supplied by an operator. Both are empty if the model was initialised randomly.
	StartRelease string `json:"start_release,omitempty"`
	StartFile    string `json:"start_file,omitempty"`
	// CopyOf is set if the operator's file (StartFile) has the same weights as an earlier model in
	// the log. It identifies that model.
	CopyOf *OriginModel `json:"copy_of,omitempty"`
	// MayBeCopy is true if the job's initial model file (StartFile) could be a copy of an earlier
	// model. A copy cannot be ruled out if the log lacks the digest of an earlier model's weights.
	MayBeCopy bool `json:"may_be_copy,omitempty"`
}

// OriginModel identifies an earlier model in the log. It is used when an operator starts a job from
// a model file that has the same weights as that model.
type OriginModel struct {
	// Release identifies the model's release. It is empty for a round's model that was never
	// released.
	Release string `json:"release,omitempty"`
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

// Releases returns the trace of each release that `text` identifies. The text is MODEL@VERSION, a
// prediction id, the digest of a variant, or a model name, which selects the model's newest
// release. Only a digest can match several releases.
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

// predictionIDSize is the length of a prediction id in bytes.
const predictionIDSize = 16

// releaseMatcher returns a function that reports whether a release is the one that the user's text
// identifies. The text is MODEL@VERSION, a prediction id or the digest of a variant.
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
			x.CopyOf, x.MayBeCopy = originModel(t.Origin), t.Uncertain
		}
		out.Trainings = append(out.Trainings, x)
	}
	return out
}

// recalled reports whether the log contains a recall order for the release.
func (tr *Tracer) recalled(r *audit.Released) bool {
	return len(r.Variants) > 0 && slices.ContainsFunc(tr.recalls, func(o *audit.Order) bool {
		return slices.Contains(o.Blobs, r.Variants[0].Blob)
	})
}

// NodeTrace lists the jobs and releases that a node has contributed to, and the privacy budget that
// it has spent.
type NodeTrace struct {
	Name string `json:"node"`
	// Epsilon is the privacy budget that the node has spent in all private jobs. Rows are grouped
	// by the day on which they reached the node, and spending is tracked for each group. Epsilon is
	// the highest total of any group.
	Epsilon  float64        `json:"epsilon"`
	Delta    float64        `json:"delta"`
	Jobs     []NodeJobTrace `json:"jobs"`
	Releases []string       `json:"releases"` // releases trained on the node's data, oldest first
	Recalled []string       `json:"recalled"` // the subset of Releases that was recalled
	// PossibleReleases lists further releases that may have been trained on the node's data. Each
	// descends from a model file that an operator supplied. That file could be a copy of an earlier
	// model. This cannot be checked, because the log has no digest of the earlier model's weights.
	PossibleReleases []string `json:"doubtful,omitempty"`
}

// NodeJobTrace describes a job that has accepted a node's updates.
type NodeJobTrace struct {
	JobTrace
	Rounds []uint64 `json:"rounds"`
}

// Node returns the trace of the named node. It returns an error if the node never enrolled.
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
	for _, r := range influenced.Uncertain {
		if !slices.Contains(n.Releases, releaseName(r.Model, r.Version)) {
			n.PossibleReleases = append(n.PossibleReleases, releaseName(r.Model, r.Version))
		}
	}
	return n, nil
}

func (tr *Tracer) jobsOf(node string) []NodeJobTrace {
	jobs, index := []NodeJobTrace{}, map[string]int{}
	// Both maps are keyed by job name. `open` counts the attempts that have started so far.
	// `accepted` lists the attempts in which this node's update was accepted.
	open, accepted := map[string]int{}, map[string][]attempt{}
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
