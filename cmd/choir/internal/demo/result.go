package demo

import (
	"cmp"
	"fmt"

	"choir.example/internal/present/format"
)

// DemoResult is the outcome of the demo. Scripts depend on its JSON encoding; see MarshalJSON.
type DemoResult struct {
	Seed         uint64         `json:"seed"`
	Coordinators int            `json:"coordinators"`
	Nodes        int            `json:"nodes"`
	Rounds       uint64         `json:"rounds_committed"`
	Seconds      float64        `json:"seconds"`
	Model        DemoModel      `json:"model"`
	Variants     []DemoVariant  `json:"variants"`
	Uplink       int64          `json:"uplink_bytes_per_node_round"`
	Failover     DemoFailover   `json:"failover"`
	Prediction   DemoPrediction `json:"prediction"`
	Audit        DemoAudit      `json:"audit"`
	Report       string         `json:"report"`
	Privacy      *Privacy       `json:"privacy,omitempty"`
	Masks        *Masks         `json:"masks,omitempty"`

	About    *Description `json:"-"` // description of the demo that produced this result
	Trained  []Training   `json:"-"` // metrics of the federated, local and pooled models
	Learning []Learnt     `json:"-"` // learning curve, from the untrained to the final model
	Outputs  []Output     `json:"-"` // outputs of the example prediction

	Sent []SentPoint `json:"-"` // bytes that the nodes uploaded in each training round
	// Released lists all variants, including those that the JSON encoding omits.
	Released    []DemoVariant `json:"-"`
	HTTP        Latency       `json:"-"` // latency of the served variant over HTTP
	HTTPVariant string        `json:"-"`
	// HistogramGap is the difference between the exact primary metric, such as the AUC, and its
	// approximation from the summed evaluations that the nodes report.
	HistogramGap float64  `json:"-"`
	Answer       string   `json:"-"` // the node's response to the prediction request
	Request      string   `json:"-"`
	Problems     []string `json:"-"` // failed checks; empty if all passed

	names map[any]string // display names for predicted item ids
}

// Alone returns the display name of the local models, each of which is trained on one node's data.
func (r *DemoResult) Alone() string {
	owner, about := "node", r.description()
	if r.Nodes == about.Nodes {
		owner = about.Owner
	}
	if about.localTestOnly {
		return fmt.Sprintf("each %s's own rows (local)", owner)
	}
	return fmt.Sprintf("one %s (local, mean of %d)", owner, r.Nodes)
}

// auc returns the AUC on the held-out rows for the [Training] with the given key.
func (r *DemoResult) auc(key string) float64 {
	for _, t := range r.Trained {
		if t.Key == key {
			return findMetric(t.Held, "auc")
		}
	}
	return 0
}

// description returns the Description of the demo that produced r.
func (r *DemoResult) description() *Description { return cmp.Or(r.About, descriptions[0]) }

// SumsGap returns a sentence that states the approximation error of the primary metric. The error
// arises because the metric is computed from the nodes' summed evaluations.
func (r *DemoResult) SumsGap() string {
	a := r.description()
	return fmt.Sprintf("%s computed from %s differs from the exact value by %s",
		a.metrics[0].Title, a.sums,
		format.Metric(r.HistogramGap))
}

// Figure is one metric of a model, such as its AUC.
type Figure struct {
	Key     string // name in JSON, such as auc
	Title   string // display name, such as AUC
	Percent bool   // true for a proportion, such as accuracy; String ignores it
	Value   float64
}

// String formats the metric's value.
func (f Figure) String() string {
	return format.Metric(f.Value)
}

// Training holds the metrics for one way of training a model: federated, local or pooled. Each
// baseline has one too: "trivial", or "popularity" and "buy_again" for the recommender.
type Training struct {
	Key        string   // name in JSON: "federated", "local_mean" or "central" (pooled)
	Name       string   // display name
	Held       []Figure // metrics within nodes, on their held-out rows
	Validation []Figure // metrics on the nodes' validation rows, comparable to those of each round
}

// Learnt is a point on the learning curve: the metrics that the coordinators published for the
// model after a number of training rounds.
type Learnt struct {
	Round   uint64 // training rounds completed; 0 means untrained
	Figures []Figure
}

// Output is one named output of a node's prediction.
type Output struct {
	Name  string
	Value any // a number, string or boolean, or a list of these
}

// DemoModel names the released model.
type DemoModel struct {
	Name    string `json:"name"`
	Version uint64 `json:"version"`
	Digest  string `json:"digest"`
}

// DemoVariant is a released variant of the model, evaluated on the held-out rows of all nodes.
// Latencies are measured in this process on one core.
type DemoVariant struct {
	Name  string  `json:"name"`
	Bytes int     `json:"bytes"`
	P50   float64 `json:"p50_us"`
	P99   float64 `json:"p99_us"`
	// digest of the variant's file in hex, as it appears in prediction responses
	Digest string `json:"-"`
	Figure Figure `json:"-"` // the demo's primary metric
}

// DemoFailover holds the time that it took to replace the killed leader. It also holds the result
// of checking the nodes' receipts against the audit log, which shows whether any update was lost or
// counted twice. If the leader was not killed, Round and Seconds are 0, but the receipts are still
// checked.
type DemoFailover struct {
	Round    uint64  `json:"round"`
	Seconds  float64 `json:"seconds"` // time from the kill until a new leader advanced the round
	Receipts int     `json:"receipts"`
	Counted  int     `json:"counted"`
	Lost     int     `json:"lost"`
	Twice    int     `json:"twice"`
	Victim   string  `json:"-"` // name of the killed coordinator, if any
}

// DemoPrediction is the prediction that a node returned over HTTP.
type DemoPrediction struct {
	ModelVersion string `json:"model_version"`
}

// DemoAudit is the outcome of verifying the audit log offline.
type DemoAudit struct {
	Records  int  `json:"records"`
	Verified bool `json:"verified"`
}

// SentPoint records the nodes' upload traffic in one training round.
type SentPoint struct {
	Round   uint64
	Updates int
	Bytes   int64 // total sent by all nodes, including TLS overhead
}
