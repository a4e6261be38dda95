package demo

import (
	"cmp"
	"fmt"

	"choir.example/internal/present/format"
)

// DemoResult is the outcome of the demo. Scripts rely on its JSON form, see MarshalJSON. The fields
// Metrics, Curve, Local and Central, and AUC and Probability in others, are for programs that know
// only the demo of a yes-or-no label.
type DemoResult struct {
	Seed         uint64         `json:"seed"`
	Coordinators int            `json:"coordinators"`
	Nodes        int            `json:"nodes"`
	Rounds       uint64         `json:"rounds_committed"`
	Seconds      float64        `json:"seconds"`
	Model        DemoModel      `json:"model"`
	Metrics      DemoMetrics    `json:"metrics"`
	Variants     []DemoVariant  `json:"variants"`
	Uplink       int64          `json:"uplink_bytes_per_node_round"`
	Failover     DemoFailover   `json:"failover"`
	Prediction   DemoPrediction `json:"prediction"`
	Audit        DemoAudit      `json:"audit"`
	Report       string         `json:"report"`
	Privacy      *Privacy       `json:"privacy,omitempty"`
	Masks        *Masks         `json:"masks,omitempty"`

	About    *Description `json:"-"` // what was shown
	Trained  []Training   `json:"-"` // the federation, and models trained without one
	Learning []Learnt     `json:"-"` // from the untrained to the final model
	Outputs  []Output     `json:"-"` // of the prediction

	Curve []CurvePoint `json:"-"` // from the untrained to the final model
	// mean of the models that saw one node's data each
	Local   Validated   `json:"-"`
	Central Validated   `json:"-"` // the model that saw all data
	Sent    []SentPoint `json:"-"` // for each training round
	// all variants, including those that the JSON form leaves out
	Released    []DemoVariant `json:"-"`
	HTTP        Latency       `json:"-"` // of the served variant over HTTP
	HTTPVariant string        `json:"-"`
	// difference between the exact first figure, such as the AUC, and the one from the nodes' sums
	HistogramGap float64  `json:"-"`
	Answer       string   `json:"-"` // the node's answer to the prediction request
	Request      string   `json:"-"`
	Problems     []string `json:"-"` // everything wrong; empty if all is well

	names map[any]string // see source
}

// Alone describes the models that saw one node's data each.
func (r *DemoResult) Alone() string {
	owner, about := "node", r.description()
	if r.Nodes == about.Nodes {
		owner = about.Owner
	}
	if about.localTestOnly {
		return fmt.Sprintf("each %s alone, on its own", owner)
	}
	return fmt.Sprintf("each %s alone (mean of %d)", owner, r.Nodes)
}

// fillLegacyFields fills the fields for programs that know only yes-or-no labels.
func (r *DemoResult) fillLegacyFields() {
	for _, t := range r.Trained {
		switch c := t.toCompared(); t.Key {
		case "federated":
			r.Metrics.Federated = c.Held
		case "local_mean":
			r.Metrics.LocalMean, r.Local = c.Held, c.Validation
		case "central":
			r.Metrics.Central, r.Central = c.Held, c.Validation
		}
	}
	for _, p := range r.Learning {
		r.Curve = append(r.Curve, CurvePoint{p.Round, toValidated(p.Figures)})
	}
	for _, o := range r.Outputs {
		if p, ok := o.Value.(float64); ok && o.Name == "probability" {
			r.Prediction.Probability = p
		}
	}
}

// description is the demo that was shown.
func (r *DemoResult) description() *Description { return cmp.Or(r.About, descriptions[0]) }

// SumsGap says how exact the first figure of rounds is.
func (r *DemoResult) SumsGap() string {
	a := r.description()
	return fmt.Sprintf("%s from %s differs from the exact one by %s", a.metrics[0].Title, a.sums,
		format.Metric(r.HistogramGap))
}

// Figure says how good a model is in one respect.
type Figure struct {
	Key     string // name in JSON, such as auc
	Title   string // name for people, such as AUC
	Percent bool   // true for a proportion, such as accuracy; String ignores it
	Value   float64
}

// String is the value.
func (f Figure) String() string {
	return format.Metric(f.Value)
}

// Training is a way to train a model, and how good that is.
type Training struct {
	Key        string   // federated, local_mean or central
	Name       string   // for people
	Held       []Figure // on the held-out rows of all nodes, exactly
	Validation []Figure // all figures that rounds measure, on the nodes' validation parts
}

// Learnt has the figures that the federation published for the model after some training rounds.
type Learnt struct {
	Round   uint64 // training rounds so far; 0: untrained
	Figures []Figure
}

// Output is a part of a node's answer.
type Output struct {
	Name  string
	Value any // a number, a text, a boolean, or a list of them
}

// DemoModel names the released model.
type DemoModel struct {
	Name    string `json:"name"`
	Version uint64 `json:"version"`
	Digest  string `json:"digest"`
}

// DemoMetrics has scores on the held-out rows of all nodes: of the federation's model, of the
// models that each saw one node's data (their mean), and of the model that saw all data.
type DemoMetrics struct {
	Federated Score `json:"federated"`
	LocalMean Score `json:"local_mean"`
	Central   Score `json:"central"`
}

// DemoVariant is a released variant of the model, measured on the held-out rows of all nodes.
// Latencies are those of this process on one core.
type DemoVariant struct {
	Name     string  `json:"name"`
	Bytes    int     `json:"bytes"`
	AUC      float64 `json:"auc"`
	P50      float64 `json:"p50_us"`
	P99      float64 `json:"p99_us"`
	Accuracy float64 `json:"-"`
	Digest   string  `json:"-"` // in hex, as predictions name it
	Figure   Figure  `json:"-"` // the first one of the demo
}

// DemoFailover is what the leader's death cost, and the recount of all rounds. If nobody was
// killed, Round and Seconds are 0; the recount is there all the same.
type DemoFailover struct {
	Round    uint64  `json:"round"`
	Seconds  float64 `json:"seconds"` // from the kill to the round's next step under a new term
	Receipts int     `json:"receipts"`
	Counted  int     `json:"counted"`
	Lost     int     `json:"lost"`
	Twice    int     `json:"twice"`
	Victim   string  `json:"-"` // killed coordinator; empty if none
}

// DemoPrediction is a node's answer over HTTP.
type DemoPrediction struct {
	ModelVersion string  `json:"model_version"`
	Probability  float64 `json:"probability"`
}

// DemoAudit is the outcome of verifying the audit log offline.
type DemoAudit struct {
	Records  int  `json:"records"`
	Verified bool `json:"verified"`
}

// CurvePoint has the metrics that the federation published for the model after some training
// rounds.
type CurvePoint struct {
	Round uint64 // training rounds so far; 0: untrained
	Validated
}

// Validated has a model's metrics on the nodes' validation parts.
type Validated struct {
	AUC  float64 // from the summed histogram
	Loss float64 // mean cross entropy, in nat
}

// SentPoint is what a training round cost the nodes.
type SentPoint struct {
	Round   uint64
	Updates int
	Bytes   int64 // that all nodes sent in the round, including TLS
}
