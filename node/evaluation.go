package node

import (
	"cmp"
	"slices"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/metricfmt"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/livemetrics"
)

// LocalEvaluation compares the federated, local and personal models on the node's own validation
// rows. The comparison never leaves the machine. Two field names are kept for compatibility:
// `Figure` is the name of the metric, and `Others` is the federated model's result.
type LocalEvaluation struct {
	Model   string   `json:"model"`            // name of the model
	Figure  string   `json:"figure"`           // name of the metric, such as accuracy
	Release uint64   `json:"release"`          // version of the evaluated release
	Others  *float64 `json:"others,omitempty"` // metric of the federated model
	// Headline compares what the node serves with its baseline: on later rows if there are enough,
	// and otherwise on the validation rows.
	Headline *livequality.Headline `json:"headline,omitempty"`
	// Alone is the metric of the local model, which was trained only on this node's rows.
	Alone *float64 `json:"alone,omitempty"`
	// Personal is the metric of the personal model, if the node serves one.
	Personal *float64 `json:"personal,omitempty"`
	// Baskets holds all metrics of a basket recommender, on the node's newest baskets.
	Baskets *metricfmt.Baskets `json:"baskets,omitempty"`
	// Later holds a comparison of the federated, local and personal models on rows that arrived
	// after training. The field is nil until there are enough such rows.
	Later *LaterEvaluation `json:"later,omitempty"`
	// Refused is the newest release that was rejected because it is worse on this node's rows.
	Refused *RefusedRelease `json:"refused,omitempty"`
	// NotEvaluated explains why the model's releases cannot be evaluated on the node's validation
	// rows, and how to fix that.
	NotEvaluated string `json:"unjudged,omitempty"`
}

// String returns a summary with the name of the model, the metric of each compared model
// and the release version.
func (e LocalEvaluation) String() string {
	return acceptance.Result{Model: e.Model, Metric: e.Figure, Release: e.Release, Federated: e.Others,
		Local: e.Alone, Personal: e.Personal, Baskets: e.Baskets}.String()
}

// RefusedRelease describes a release that the node has rejected and does not serve.
// See [choir.example/node/internal/acceptance.RefusedRelease].
type RefusedRelease = acceptance.RefusedRelease

// LaterEvaluation compares models on rows that were not used to train or select any of them.
// See [choir.example/node/internal/livemetrics.Later].
type LaterEvaluation = livemetrics.Later

func (n *Node) localEvaluations() (all []LocalEvaluation) {
	for _, r := range n.evaluator.Results() {
		all = append(all, LocalEvaluation{Model: r.Model, Figure: r.Metric, Release: r.Release,
			Others: r.Federated, Alone: r.Local, Personal: r.Personal, Refused: r.Refused,
			NotEvaluated: r.NotEvaluated, Later: n.live.Later(r.Model), Baskets: r.Baskets,
			Headline: cmp.Or(n.live.Headline(r.Model), r.Headline())})
	}
	if n.server == nil {
		return all
	}
	// Add the served models that have live metrics but no result on the validation rows. This
	// happens, for example, if the node's configuration has `alone: false`.
	for _, used := range n.server.InUse() {
		listed := slices.ContainsFunc(all, func(e LocalEvaluation) bool { return e.Model == used.Name })
		e := LocalEvaluation{Model: used.Name, Release: used.Version, Later: n.live.Later(used.Name),
			Headline: n.live.Headline(used.Name)}
		switch {
		case listed || e.Later == nil && e.Headline == nil:
			continue
		case e.Later != nil:
			e.Figure = e.Later.Figure
		default:
			e.Figure = e.Headline.Title
		}
		all = append(all, e)
	}
	return all
}
