package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/jobterms"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/personalize"
	"choir.example/node/internal/witness"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// Status describes the state of a node and the data that it has sent.
type Status struct {
	Name       string `json:"name"`       // name of the node
	Federation string `json:"federation"` // name of the federation
	// Fingerprint is the hex SHA-256 digest of the node's public key. Peers use it to pin the node.
	Fingerprint string `json:"fingerprint"`
	// Running is false if the status was read from the directory of a stopped node.
	Running bool `json:"running"`
	// Alerts lists what the owner should fix, most severe first. It is never sent to the
	// coordinators. It is nil only if the node runs a version that computes no alerts.
	Alerts []Alert `json:"alerts"`
	// URL is the address of the prediction server, such as http://127.0.0.1:8080.
	URL string `json:"url,omitempty"`
	// NotReady explains why a running node is not ready.
	NotReady string `json:"not_ready,omitempty"`
	// Coordinators lists the coordinators' addresses in the order in which the node tries them.
	Coordinators []string `json:"coordinators"`
	// CertificateExpires is when the node's certificate expires. The node renews it well before
	// then.
	CertificateExpires time.Time `json:"certificate_expires"`
	// Schema is the name of the node's table. It is set only if the node has a single table.
	Schema string `json:"schema,omitempty"`
	// Rows is the number of rows in each split, summed over all tables.
	Rows   map[store.Part]int `json:"rows"`
	Tables []store.Table      `json:"tables"` // Tables describes the node's tables, sorted by name.
	// Imports lists each table's last five imports and its last rejected file, newest first.
	Imports []ImportEvent `json:"imports,omitempty"`
	// Terms describes the jobs for which the node has worked.
	Terms []jobterms.Terms `json:"terms,omitempty"`
	// Expiry has an entry for each table that has a retention period. Expired rows are first hidden
	// from use and later destroyed. The entry reports how many are still waiting to be destroyed,
	// and why.
	Expiry []store.Expiry `json:"expiry,omitempty"`
	// Erasing is true while the erasure of a customer's rows is unfinished.
	Erasing bool  `json:"erasing,omitempty"`
	Memory  int64 `json:"memory"` // memory limit in bytes
	// Erasures lists officers' erasure orders that the node owner can still cancel.
	Erasures []Erasure `json:"erasures,omitempty"`
	// Cuts has a message for each configured limit that makes the node skip some of its rows. The
	// message names the setting that imposes the limit.
	Cuts []string `json:"cuts,omitempty"`
	// RowWarnings describes rows that never mature or cannot be evaluated. It is never sent to the
	// coordinators.
	RowWarnings []string `json:"row_warnings,omitempty"`
	// Texts reports the progress of converting the stored texts to vectors. It also reports the
	// rows that store only hashes of their text. It is never sent to the coordinators.
	Texts []embedding.Status `json:"texts,omitempty"`
	// Encoders lists the pretrained text encoders that the node has or is downloading.
	Encoders []encodercache.Status `json:"encoders,omitempty"`
	// Fit lists mismatches between the node's rows and its jobs: data that a job's schema does not
	// cover, and columns that differ strongly from the rest of the federation.
	Fit []JobFit `json:"fit,omitempty"`
	// SchemaChanges lists the table changes that wait for the node owner. Node.Status leaves it
	// empty, because it does not call the coordinators; see Node.SchemaChanges.
	SchemaChanges []SchemaChange `json:"schema_changes,omitempty"`
	// HeadRecords is the number of audit log records covered by the newest log head that the node
	// has verified.
	HeadRecords uint64 `json:"head_records,omitempty"`
	// Fork describes a fork of the audit log that the node has detected, and how to recover. It is
	// empty if the node has detected none.
	Fork string `json:"fork,omitempty"`
	// Damaged describes damage that the node has not repaired, and how to fix it.
	Damaged string `json:"damaged,omitempty"`
	// Resting is the reason why the node is not accepting tasks. It is empty if the node accepts
	// them.
	Resting string `json:"resting,omitempty"`
	// Doing describes the task in progress, if any.
	Doing string `json:"doing,omitempty"`
	// Models lists the releases that the node serves.
	Models []inference.ModelInUse `json:"models"`
	// Hours holds the training hours and their time zone. It is empty if the node trains all day.
	Hours string `json:"hours,omitempty"`
	// Repaired lists the damaged files that the node has repaired in the last 30 days.
	Repaired []Repaired `json:"mended,omitempty"`
	// TooLarge lists the releases that do not fit in the node's memory, and how much memory they
	// need. The node serves a smaller variant of such a release, or does not serve it at all.
	TooLarge []string `json:"too_large,omitempty"`
	// Unserved lists the releases that the node was offered but does not serve, with the reasons.
	// It excludes those in TooLarge.
	Unserved []string `json:"unserved,omitempty"`
	// OnlyModels lists the only models that the node may serve (Config.Models).
	OnlyModels []string `json:"only_models,omitempty"`
	Spent      *Spent   `json:"spent,omitempty"` // privacy budget spent in private jobs
	// Trainer describes what the external trainer can access. It is empty if the node has no
	// trainer.
	Trainer string `json:"trainer,omitempty"`
	// SharedErrors holds the output of recent trainer failures that the node has sent to the
	// coordinators since it started.
	SharedErrors []worker.SharedError `json:"shared_errors,omitempty"`
	// Masks holds the node owner's requirements for secure aggregation. It is nil if unmasked
	// updates are allowed.
	Masks *MaskPolicy `json:"masks,omitempty"`
	// MovedPeers lists the pins that now apply to a peer's successor.
	MovedPeers masking.Replacements `json:"moved_peers,omitempty"`
	// Masking lists the masked rounds in which the node is currently participating.
	Masking []MaskedRound `json:"masking,omitempty"`
	// Evaluations holds the models' metrics on this node's rows. It is never sent to the coordinators.
	Evaluations []LocalEvaluation `json:"worth,omitempty"`
	// Live holds the models' daily live metrics and the drift of their columns.
	Live []LiveQuality `json:"live,omitempty"`
	// Told describes, as text, what a running node reports to the coordinators about live metrics,
	// drift, imports and disk space.
	Told []string `json:"told,omitempty"`
	// Personal has an entry for each release that the node should adapt to its own rows, or that
	// predicts an interval. The entry reports whether a personal model is being served.
	Personal []PersonalModel `json:"personal,omitempty"`
	// Serving holds the prediction statistics that the node reports to the coordinators during a
	// canary rollout.
	Serving []inference.Serving `json:"serving,omitempty"`
	// Waiting is the number of updates that have no receipt or refusal yet.
	Waiting int       `json:"waiting"`
	Jobs    []JobPart `json:"jobs"` // Jobs summarises the updates in Sent for each job.
	// Sent lists up to 1,000 updates that the node has sent, oldest first.
	Sent []Sent `json:"sent"`
	// Declined lists up to 100 tasks that the node has declined since it started, oldest first.
	Declined []Declined `json:"declined"`
}

// JobFit describes mismatches between the node's rows and a job. Its Lines method formats them as
// text, with suggested fixes. See [choir.example/node/internal/columncheck.Findings].
type JobFit = columncheck.Findings

// PersonalModel reports whether a personal model is being served for a release. Its String method
// formats it as text. See [choir.example/node/internal/personalize.Status].
type PersonalModel = personalize.Status

// JobPart summarises a node's contribution to a job.
type JobPart struct {
	Job string `json:"job"` // name of the job
	// Counted is the number of updates for which a coordinator has sent a receipt. A masked update
	// is counted here only once it has also been included in a round's sum.
	Counted int `json:"counted"`
	// Refused is the number of updates that a coordinator rejected with a signed refusal. It
	// excludes updates with OutcomeUnknown.
	Refused int       `json:"refused"`
	Bytes   int64     `json:"bytes"` // total size of the encrypted updates
	Last    time.Time `json:"last"`  // when the newest update was sent
	// Uncounted is the number of masked updates that a coordinator received but that were not
	// included in a sum, because their group or attempt failed.
	Uncounted int `json:"uncounted,omitempty"`
}

// Status returns the node's status.
func (n *Node) Status() (*Status, error) {
	s := &Status{
		Name: n.id.Name, Federation: n.id.Root.Subject.CommonName,
		Fingerprint:        masking.Fingerprint(n.id.Public()),
		Coordinators:       n.client.Addresses(),
		CertificateExpires: n.client.Leaf().NotAfter,
		Damaged:            n.damage(), Trainer: n.trainerStatus(),
		Spent:   n.budget.spent(),
		Resting: n.schedule.PauseReason(), Sent: n.outbox.Journal.All(),
		Evaluations: n.localEvaluations(), Personal: n.adapter.Statuses(),
	}
	s.Alerts, s.SharedErrors = n.alerts(), n.worker.ErrorSharing.Sent()
	s.Live, s.Told = n.live.Reports(), n.disclosures(s.Sent)
	if only, err := n.tables.Find(""); err == nil {
		s.Schema = only.Schema().Name
	}
	s.Expiry, s.Erasing = n.eraser.Expiries(), n.tables.Erasing()
	s.Tables, s.OnlyModels = n.tables.List(), n.cfg.models()
	s.Rows, s.HeadRecords, s.Fork = countRows(s.Tables), n.witness.Records(), n.witness.Fork()
	s.Erasures, s.Hours = n.erasures.Pending(false), n.schedule.DescribeHours()
	limits := n.trainer.Examples.Budget()
	s.Memory, s.TooLarge = limits.Memory, n.releases.Shortages()
	s.Unserved = n.releases.Unserved()
	s.Encoders = n.encoders.Status()
	historyRows := n.trainer.Examples.HistoryRows()
	if n.server != nil {
		historyRows = n.server.HistoryRows()
	}
	tables, _ := n.tables.All() // tables that cannot be opened are reported in Damaged
	for _, table := range tables {
		s.Cuts = append(s.Cuts, limits.DescribeLimits(table, historyRows)...)
		s.RowWarnings = append(s.RowWarnings, table.RowWarnings()...)
	}
	s.Imports, s.Terms = recentImports(tables), n.terms.All()
	s.Texts = embedding.Statuses(tables)
	s.Fit = n.trainer.Columns.Findings(context.Background())
	waiting, err := n.outbox.Spool.Names()
	s.Waiting = len(waiting)
	if n.server != nil {
		s.Models, s.Serving = n.server.InUse(), n.releases.Servings()
	}
	s.URL = n.predictionURL()
	s.Repaired = sealedfile.Repairs(n.cfg.Dir)
	s.Jobs = jobContributions(s.Sent)
	moves, _ := n.trainer.Records.Replacements() // the next masked task reports an unreadable file
	s.Masks, s.MovedPeers = n.cfg.rules().MaskPolicy(n.id.Public(), moves)
	s.Masking = n.sessions.Rounds()
	s.Doing, s.Declined = n.worker.Progress.Status()
	return s, err
}

// predictionURL returns the address on which the prediction server listens, or "" if there is none.
func (n *Node) predictionURL() string {
	switch {
	case n.server == nil || n.server.Address() == "":
		return ""
	case n.cfg.Certificate != "":
		return "https://" + n.server.Address()
	}
	return "http://" + n.server.Address()
}

// countRows returns the total number of rows in each split.
func countRows(tables []store.Table) map[store.Part]int {
	rows := map[store.Part]int{}
	for _, part := range store.Parts() {
		rows[part] = 0
		for _, table := range tables {
			rows[part] += table.Rows[part]
		}
	}
	return rows
}

// jobContributions totals the sent updates by job. The result is sorted by job name.
func jobContributions(sent []Sent) []JobPart {
	var out []JobPart
	for _, s := range sent {
		i := slices.IndexFunc(out, func(p JobPart) bool { return p.Job == s.Job })
		if i < 0 {
			i = len(out)
			out = append(out, JobPart{Job: s.Job})
		}
		p := &out[i]
		p.Bytes, p.Last = p.Bytes+int64(s.Bytes), s.Time
		switch s.Outcome {
		case OutcomeCounted:
			p.Counted++
		case outcomeRefused:
			p.Refused++
		case OutcomeUncounted:
			p.Uncounted++
		}
	}
	slices.SortStableFunc(out, func(a, b JobPart) int { return cmp.Compare(a.Job, b.Job) })
	return out
}

// ReadHeads returns the audit log heads that the node in a directory has seen. It is safe to call
// while the node is running. The error wraps os.ErrNotExist if the node has seen none.
func ReadHeads(dir string) (audit.KeptHeads, error) { return witness.Read(dir) }
