// Package auditreport turns an audit log into reports and traces for privacy officers and auditors.
//
// A Report covers a period: which jobs ran and why, who approved them, which nodes participated,
// how much privacy budget they spent, and which incidents and deletions occurred.
//
//	r := auditreport.New(records, auditreport.Config{From: "2026-01-01", To: "2026-03-31"})
//	page, err := r.HTML()
//
// A Tracer returns the lineage of a prediction, a release or a node: rounds, initial models, job
// terms, approvals and epsilon.
//
//	traces, err := auditreport.NewTracer(records).Releases("purchase@3")
//
// The package does not verify the log. The records must come from a verified audit bundle.
package auditreport

import (
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/dp"
)

// Config selects the period of a report and describes how its log was verified. Days are in UTC, in
// the format 2026-03-31.
type Config struct {
	From, To string // first and last day; empty means the start or the end of the log
	Root     string // fingerprint of the root certificate used to verify the log
	AsOf     string // last day of the log, according to its signers; may be empty
}

// Report describes the activity of a federation in a period. Days are in UTC, in the format
// 2026-03-31, and empty if unknown.
type Report struct {
	Cluster string `json:"cluster"`
	Root    string `json:"root"` // fingerprint of the root certificate used to verify the log
	Records int    `json:"records"`
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`

	AsOf      string `json:"as_of,omitempty"`       // the log's last day
	AsOfBasis string `json:"as_of_basis,omitempty"` // the evidence for AsOf; see SignersClaim

	Summary []Finding `json:"summary"`

	Policy    []Event `json:"policy"` // all policy changes up to the end of the period
	Jobs      []*Job  `json:"jobs"`
	Nodes     []Node  `json:"nodes"`
	Delta     float64 `json:"delta"` // delta at which the nodes' total epsilons are computed
	Incidents []Event `json:"incidents"`
	Deleted   []Event `json:"deleted"`

	OutsideRounds OutsideRounds `json:"outside_rounds"`

	Acts    []oversight.Act `json:"acts"`            // actions by people during the period
	Revoked []Event         `json:"revoked_persons"` // all revocations up to the end of the period

	// Erasures and Recalls list the orders that were open at some time in the period, with the
	// confirmations received by the end of the period.
	Erasures []oversight.Order `json:"erasures"`
	Recalls  []oversight.Order `json:"recalls"`

	Withdrawals []Event `json:"withdrawals"`
	Successions []Event `json:"successions"`
	// note that explains which privacy unit the nodes' epsilons apply to
	Unit string `json:"unit"`
}

// SignersClaim is the value of Report.AsOfBasis. It means that the log's last date is attested only
// by the coordinators that signed the log.
const SignersClaim = "signers' claim"

// Event is a human-readable description of one log record.
type Event struct {
	Day    string `json:"day,omitempty"`
	Record int    `json:"record"`
	Text   string `json:"text"`
	// Time (in RFC 3339) is when a person performed the action, and By is that person. They are set
	// only for actions recorded under protocol version 3 or later.
	Time string `json:"time,omitempty"`
	By   string `json:"by,omitempty"`
}

// Job describes a job that was active in the period.
type Job struct {
	Name        string           `json:"name"`
	Purpose     string           `json:"purpose"`
	Terms       *oversight.Terms `json:"terms"`   // terms at the end of the period
	Privacy     *fedavg.Privacy  `json:"privacy"` // nil without differential privacy
	Unit        string           `json:"unit,omitempty"`
	Masks       *Masks           `json:"masks,omitempty"` // nil without secure aggregation
	ApprovedBy  []string         `json:"approved_by"`     // officers who approved Terms
	Earlier     []*EarlierTerms  `json:"earlier_terms,omitempty"`
	Events      []Event          `json:"events"` // all events up to the end of the period
	Rounds      []*Round         `json:"rounds"` // attempts that opened in the period
	SharedNoise *SharedNoise     `json:"shared_noise,omitempty"`

	active       bool          // true if the job has a record in the period
	lastRound    *Round        // latest attempt, which may precede the period
	currentTerms *EarlierTerms // rounds in the period under the current terms; nil if none yet
	update       pendingUpdate

	unmasked, unapproved bool // true if any round in the period was unmasked or unapproved
}

// Masks holds the thresholds of a job's secure aggregation.
type Masks struct {
	HideAmong uint32 `json:"hide_among"`
	Colluders uint32 `json:"colluders"`
}

// SharedNoise holds the epsilon limits of a job in which each node adds a share of the noise.
type SharedNoise struct {
	HideAmong int `json:"hide_among"`
	// HonestPeers is the epsilon limit that holds if each sum includes HideAmong honest nodes.
	HonestPeers float64 `json:"epsilon_honest_peers"`
	Epsilon     float64 `json:"epsilon"` // limit even if no peer is honest

	entry, round dp.Price // one-time and per-round privacy costs, assuming honest peers
}

func newSharedNoise(p fedavg.Privacy) *SharedNoise {
	if !mechanism.SharesNoise(p) {
		return nil
	}
	_, _, budget := dp.Charges(p)
	s := &SharedNoise{HideAmong: mechanism.MasksOf(p).HideAmong, HonestPeers: p.Epsilon,
		Epsilon: budget.Epsilon(p.Delta)}
	s.entry, s.round = dp.Prices(p)
	return s
}

// Round is one attempt at a round.
type Round struct {
	Round    uint64   `json:"round"`
	Attempt  uint32   `json:"attempt"`
	Day      string   `json:"day,omitempty"`
	State    string   `json:"state"`
	Invited  []string `json:"invited"`
	Accepted []string `json:"accepted"` // nodes whose updates were accepted
	// Epsilon is the budget that each invited node has spent in the job, including this round.
	Epsilon map[string]float64 `json:"epsilon,omitempty"`
	// HonestPeers is like Epsilon but assumes that peers are honest. It is filled only for jobs
	// with shared noise.
	HonestPeers map[string]float64 `json:"epsilon_honest_peers,omitempty"`
	Masking     *Masking           `json:"masking,omitempty"`
	// Updates is the number of times that the job's terms were updated before this round.
	Updates int `json:"updates,omitempty"`

	maxEpsilon float64 // largest value in Epsilon
}
