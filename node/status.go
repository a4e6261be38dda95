package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/node/inference"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/personalize"
	"choir.example/node/internal/witness"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// Status is the state of a node and what left its machine.
type Status struct {
	Name       string `json:"name"`       // of the node
	Federation string `json:"federation"` // name of the federation
	// SHA-256 of the node's public key in hex, by which peers pin it
	Fingerprint string `json:"fingerprint"`
	// false if the status was read from the directory
	Running bool `json:"running"`
	// why a running node cannot work
	NotReady string `json:"not_ready,omitempty"`
	// addresses, in the order in which the node tries them
	Coordinators []string `json:"coordinators"`
	// expiry of the node's certificate, which is renewed well before
	CertificateExpires time.Time          `json:"certificate_expires"`
	Schema             string             `json:"schema,omitempty"` // name of the only table
	Rows               map[store.Part]int `json:"rows"`             // in all tables, by part
	Tables             []store.Table      `json:"tables"`           // sorted by name
	// tables whose rows expire, with the rows that are hidden and why
	Expiry []store.Expiry `json:"expiry,omitempty"`
	// whether the erasure of an owner is ordered and not finished
	Erasing bool  `json:"erasing,omitempty"`
	Memory  int64 `json:"memory"` // bytes that it stays within
	// erasures that officers have ordered, and that the owner can still cancel
	Erasures []Erasure `json:"erasures,omitempty"`
	// which rows it leaves out, and what sets the limit
	Cuts []string `json:"cuts,omitempty"`
	// how far kept texts are encoded, and rows that have only hashes; stays on this machine
	Texts []embedding.Status `json:"texts,omitempty"`
	// the pretrained text encoders that it has or fetches
	Encoders []encodercache.Status `json:"encoders,omitempty"`
	// what jobs' schemas leave out of its rows, and columns that are far from the federation's
	Fit []JobFit `json:"fit,omitempty"`
	// records under the newest head of the audit log that the node has verified
	HeadRecords uint64 `json:"head_records,omitempty"`
	Fork        string `json:"fork,omitempty"` // the fork of that log that it has seen, and what to do
	// damage that the node has not mended, and what to do
	Damaged string                 `json:"damaged,omitempty"`
	Resting string                 `json:"resting,omitempty"` // why the node takes no tasks now
	Doing   string                 `json:"doing,omitempty"`   // the task under way
	Models  []inference.ModelInUse `json:"models"`            // releases in use
	// the hours in which it trains, with their zone; empty for all
	Hours string `json:"hours,omitempty"`
	// damaged files that it has mended in the last 30 days
	Mended []Mended `json:"mended,omitempty"`
	// releases that it lacks memory for, or serves in a smaller variant, and what would do
	TooLarge []string `json:"too_large,omitempty"`
	// other releases that it was offered and does not serve, and why
	Unserved []string `json:"unserved,omitempty"`
	// the models that the node's configuration limits it to
	OnlyModels []string `json:"only_models,omitempty"`
	Spent      *Spent   `json:"spent,omitempty"`   // in private jobs
	Trainer    string   `json:"trainer,omitempty"` // what the trainer can reach; empty without one
	// the trainer's last lines that have left since the node started, of its latest failures
	SharedErrors []worker.SharedError `json:"shared_errors,omitempty"`
	// what the owner demands of secure aggregation; absent if plain updates may leave
	Masks *MaskPolicy `json:"masks,omitempty"`
	// masked rounds that the node is in now
	Masking []MaskedRound `json:"masking,omitempty"`
	// how the federation's models do on this node's rows; stays on this machine
	Worth []LocalEvaluation `json:"worth,omitempty"`
	// how the models have done on new rows, by day, and how far columns have drifted
	Live []LiveQuality `json:"live,omitempty"`
	// what a running node tells coordinators of that, and of its imports and disk, in words
	Told []string `json:"told,omitempty"`
	// whether personal models answer for the releases that are to be adapted
	Personal []PersonalModel `json:"personal,omitempty"`
	// what the node tells coordinators about its predictions, while they try out a release on some
	// nodes
	Serving []inference.Serving `json:"serving,omitempty"`
	// number of updates without an answer
	Waiting int       `json:"waiting"`
	Jobs    []JobPart `json:"jobs"` // sums over Sent
	// updates that left this machine, oldest first, at most 1,000
	Sent []Sent `json:"sent"`
	// tasks declined since the node started, oldest first, at most 100
	Declined []Declined `json:"declined"`
}

// JobFit says how the node's rows do not fit a job. Its method Lines words that, with the cures.
type JobFit = columncheck.Findings

// PersonalModel says whether a personal model answers for a release. Its method String words that.
type PersonalModel = personalize.Status

// JobPart is what a node contributed to a job.
type JobPart struct {
	Job     string    `json:"job"`     // name of the job
	Counted int       `json:"counted"` // updates with a receipt; masked ones once they are in a sum
	Refused int       `json:"refused"` // updates with a signed refusal
	Bytes   int64     `json:"bytes"`   // of all envelopes
	Last    time.Time `json:"last"`    // when the newest one was sent
	// masked updates with a receipt whose group or attempt failed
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
		Worth: n.localEvaluations(), Personal: n.adapter.Statuses(),
	}
	s.SharedErrors = n.worker.ErrorSharing.Sent()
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
	historyRows := limits.HistoryRows()
	if n.server != nil {
		historyRows = n.server.HistoryRows()
	}
	tables, _ := n.tables.All() // Damaged names the others
	for _, table := range tables {
		s.Cuts = append(s.Cuts, limits.DescribeLimits(table, historyRows)...)
	}
	s.Texts = embedding.Statuses(tables)
	s.Fit = n.trainer.Columns.Findings(context.Background())
	waiting, err := n.outbox.Spool.Names()
	s.Waiting = len(waiting)
	if n.server != nil {
		s.Models, s.Serving = n.server.InUse(), n.releases.Servings()
	}
	s.Mended = sealedfile.Repairs(n.cfg.Dir)
	s.Jobs = jobContributions(s.Sent)
	s.Masks, s.Masking = n.cfg.rules().MaskPolicy(n.id.Public()), n.sessions.Rounds()
	s.Doing, s.Declined = n.worker.Progress.Status()
	return s, err
}

// countRows adds up the rows of tables.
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

// jobContributions sums up sent updates by job, sorted by name.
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
		case OutcomeRefused:
			p.Refused++
		case OutcomeUncounted:
			p.Uncounted++
		}
	}
	slices.SortStableFunc(out, func(a, b JobPart) int { return cmp.Compare(a.Job, b.Job) })
	return out
}

// ReadHeads returns the heads of the audit log that the node in a directory has seen. The node may
// run. The error wraps os.ErrNotExist if it has seen none.
func ReadHeads(dir string) (audit.KeptHeads, error) { return witness.Read(dir) }
