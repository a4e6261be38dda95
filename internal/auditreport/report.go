// Package auditreport explains an audit log to privacy officers and auditors.
//
// A Report covers a period: which jobs ran and why, who approved them, which nodes took part, how
// much privacy budget they spent, and which incidents and deletions there were.
//
//	r := auditreport.New(records, auditreport.Config{From: "2026-01-01", To: "2026-03-31"})
//	page, err := r.HTML()
//
// A Tracer gives the lineage of a prediction, a release or a node: rounds, initial models, terms,
// approvals and epsilon.
//
//	traces, err := auditreport.NewTracer(records).Releases("purchase@3")
//
// The package verifies nothing: the records must come from a verified bundle.
package auditreport

import (
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/dp"
)

// Config selects the period of a report, and says how its log was verified. Days are in UTC, and
// written as 2026-03-31.
type Config struct {
	From, To string // first and last day; empty for the start and the end of the log
	Root     string // fingerprint of the root that verified the log
	AsOf     string // last day of the log, according to its signers; may be empty
}

// Report describes a period. Days are in UTC, written as 2026-03-31, and empty if unknown.
type Report struct {
	Cluster string `json:"cluster"`
	Root    string `json:"root"` // fingerprint that the log was verified with
	Records int    `json:"records"`
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`

	AsOf      string `json:"as_of,omitempty"`       // the log's last day
	AsOfBasis string `json:"as_of_basis,omitempty"` // what that day rests on

	Summary []Finding `json:"summary"`

	Policy    []Event `json:"policy"` // all changes up to the period's end
	Jobs      []*Job  `json:"jobs"`
	Nodes     []Node  `json:"nodes"`
	Delta     float64 `json:"delta"` // of the nodes' totals
	Incidents []Event `json:"incidents"`
	Deleted   []Event `json:"deleted"`

	OutsideRounds OutsideRounds `json:"outside_rounds"`

	Acts    []oversight.Act `json:"acts"`            // of the period
	Revoked []Event         `json:"revoked_persons"` // all up to the period's end

	// orders that were open at some time of the period, with the answers up to its end
	Erasures []oversight.Order `json:"erasures"`
	Recalls  []oversight.Order `json:"recalls"`

	Withdrawals []Event `json:"withdrawals"`
	Successions []Event `json:"successions"`
	Unit        string  `json:"unit"` // what the nodes' figures are about
}

// SignersClaim is the basis of a log's last date: nobody but its signers vouches for it.
const SignersClaim = "signers' claim"

// Event is one record in words.
type Event struct {
	Day    string `json:"day,omitempty"`
	Record int    `json:"record"`
	Text   string `json:"text"`
	// of an act from protocol 3 on: the time in RFC 3339, and the person
	Time string `json:"time,omitempty"`
	By   string `json:"by,omitempty"`
}

// Job is a job that did something in the period.
type Job struct {
	Name        string           `json:"name"`
	Purpose     string           `json:"purpose"`
	Terms       *oversight.Terms `json:"terms"`   // at the period's end
	Privacy     *fedavg.Privacy  `json:"privacy"` // nil without protection
	Unit        string           `json:"unit,omitempty"`
	Masks       *Masks           `json:"masks,omitempty"` // nil with plain updates
	ApprovedBy  []string         `json:"approved_by"`     // who approved these terms
	Earlier     []*EarlierTerms  `json:"earlier_terms,omitempty"`
	Events      []Event          `json:"events"` // all up to the period's end
	Rounds      []*Round         `json:"rounds"` // attempts that opened in the period
	SharedNoise *SharedNoise     `json:"shared_noise,omitempty"`

	active       bool          // in the period
	lastRound    *Round        // in the period or not
	currentTerms *EarlierTerms // the period's rounds under its present terms; nil before the first
	update       pendingUpdate

	unmasked, unapproved bool // in some round of the period
}

// Masks are the thresholds of a job's secure aggregation.
type Masks struct {
	HideAmong uint32 `json:"hide_among"`
	Colluders uint32 `json:"colluders"`
}

// SharedNoise has the limits of a job with shared noise.
type SharedNoise struct {
	HideAmong   int     `json:"hide_among"`
	HonestPeers float64 `json:"epsilon_honest_peers"` // if each sum has so many honest nodes
	Epsilon     float64 `json:"epsilon"`              // against everybody

	entry, round dp.Price // with honest peers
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
	// what each invited node has spent in the job, this round included
	Epsilon map[string]float64 `json:"epsilon,omitempty"`
	// with shared noise, the same if peers were honest
	HonestPeers map[string]float64 `json:"epsilon_honest_peers,omitempty"`
	Masking     *Masking           `json:"masking,omitempty"`
	Updates     int                `json:"updates,omitempty"` // earlier updates of the job

	maxEpsilon float64 // of Epsilon
}
