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
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// Config selects the period of a report and describes how its log was verified. Days are in UTC, in
// the format 2026-03-31.
type Config struct {
	From, To string // first and last day; empty means the start or the end of the log
	Root     string // fingerprint of the root certificate used to verify the log
	// AsOf is the last day that the log covers, according to the coordinators that signed it. It
	// may be empty.
	AsOf string
}

// Report describes the activity of a federation in a period. Days are in UTC, in the format
// 2026-03-31, and empty if unknown.
type Report struct {
	Cluster string `json:"cluster"`
	Root    string `json:"root"` // fingerprint of the root certificate used to verify the log
	Records int    `json:"records"`
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`

	AsOf string `json:"as_of,omitempty"` // the log's last day
	// AsOfBasis says who vouches for the log's last date (Report.AsOf). Its value is either "" or
	// [SignersClaim].
	AsOfBasis string `json:"as_of_basis,omitempty"`

	Summary []Finding `json:"summary"`

	// Policy lists all changes to the privacy policy up to the end of the reporting period.
	Policy []Event `json:"policy"`
	Jobs   []*Job  `json:"jobs"`
	Nodes  []Node  `json:"nodes"`
	// Delta is the differential privacy delta at which the nodes' total epsilons are computed.
	Delta     float64 `json:"delta"`
	Incidents []Event `json:"incidents"`
	Deleted   []Event `json:"deleted"`

	OutsideRounds OutsideRounds `json:"outside_rounds"`

	// Acts lists the actions that people performed during the reporting period.
	Acts []oversight.Act `json:"acts"`
	// Revoked lists the people whose credentials were revoked up to the end of the reporting
	// period.
	Revoked []Event `json:"revoked_persons"`

	// Erasures and Recalls list the orders that were awaiting confirmation at some time in the
	// reporting period. They include the confirmations received by the end of that period.
	Erasures []oversight.Order `json:"erasures"`
	Recalls  []oversight.Order `json:"recalls"`
	// Moves lists the nodes that had moved by the end of the period, and what became of their rows.
	Moves audit.Moves `json:"moves,omitempty"`

	Withdrawals []Event `json:"withdrawals"`
	Successions []Event `json:"successions"`
	// Unit is a note for the report's readers. It explains what the nodes' epsilons protect (the
	// privacy unit).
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
	// Time says when a person performed the action, in RFC 3339 format. The By field names that
	// person. Both are set only for actions recorded under protocol version 3 or later.
	Time string `json:"time,omitempty"`
	By   string `json:"by,omitempty"`
}

// Job describes a job that was active in the reporting period.
type Job struct {
	Name       string           `json:"name"`
	Purpose    string           `json:"purpose"`
	Terms      *oversight.Terms `json:"terms"`   // job terms at the end of the reporting period
	Privacy    *fedavg.Privacy  `json:"privacy"` // nil without differential privacy
	Unit       string           `json:"unit,omitempty"`
	Masks      *Masks           `json:"masks,omitempty"` // nil without secure aggregation
	ApprovedBy []string         `json:"approved_by"`     // officers who approved Terms
	Earlier    []*EarlierTerms  `json:"earlier_terms,omitempty"`
	// Events lists everything that happened to the job up to the end of the reporting period.
	Events []Event `json:"events"`
	// Rounds has one element for each attempt at a round that started in the reporting period.
	Rounds      []*Round     `json:"rounds"`
	SharedNoise *SharedNoise `json:"shared_noise,omitempty"`

	// active is true if the log has a record about the job within the reporting period.
	active bool
	// lastRound is the job's latest attempt at a round. It may be older than the reporting period.
	lastRound *Round
	// currentTerms holds the job's current terms and the range of reported rounds that ran under
	// them. It is nil until the first such round.
	currentTerms *EarlierTerms
	update       pendingUpdate

	// These flags are true if some round in the reporting period ran without secure aggregation
	// (`unmasked`) or without an officer's approval (`unapproved`).
	unmasked, unapproved bool
}

// Masks holds the thresholds of a job's secure aggregation.
type Masks struct {
	HideAmong uint32 `json:"hide_among"`
	Colluders uint32 `json:"colluders"`
}

// SharedNoise holds the epsilon limits of a job in which each node adds a share of the noise.
type SharedNoise struct {
	HideAmong int `json:"hide_among"`
	// HonestPeers is the job's epsilon limit if enough nodes honestly add their shares of the
	// noise. It assumes that every aggregated sum includes at least as many honest nodes as the
	// HideAmong field specifies.
	HonestPeers float64 `json:"epsilon_honest_peers"`
	// Epsilon is the limit on a node's privacy loss that holds even if all other nodes are
	// dishonest.
	Epsilon float64 `json:"epsilon"`

	// `entry` is the one-time privacy cost of joining the job, and `round` is the cost of each
	// training round. Both assume that the other nodes add their shares of the noise.
	entry, round dp.Price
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
	// HonestPeers is like Epsilon, but assumes that the other nodes are honest and add their shares
	// of the noise. It is set only for jobs in which the nodes add the noise jointly.
	HonestPeers map[string]float64 `json:"epsilon_honest_peers,omitempty"`
	Masking     *Masking           `json:"masking,omitempty"`
	// Updates counts the changes to the job's terms before this round.
	Updates int `json:"updates,omitempty"`

	maxEpsilon float64 // largest value in Epsilon
}
