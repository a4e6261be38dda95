package node

import (
	"slices"

	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/livemetrics"
)

// LocalEvaluation says how good models are on the node's own validation rows. It never leaves the
// machine. Figure is the metric and Others the federated model's value; programs use these names.
type LocalEvaluation struct {
	Model   string   `json:"model"`            // name of the model
	Figure  string   `json:"figure"`           // what was measured, such as accuracy
	Release uint64   `json:"release"`          // version of the measured release
	Others  *float64 `json:"others,omitempty"` // metric of that release, trained with the others
	// metric of a model that was trained on this node's rows alone
	Alone *float64 `json:"alone,omitempty"`
	// metric of the release as adapted to those rows, if the node serves that
	Personal *float64 `json:"personal,omitempty"`
	// the same models on rows that came after them; nil until there are enough
	Later *LaterEvaluation `json:"later,omitempty"`
	// newest release that does worse here and is therefore not served
	Refused *RefusedRelease `json:"refused,omitempty"`
	// why the node's validation rows do not judge the model's releases, with the cure
	Unjudged string `json:"unjudged,omitempty"`
}

// String says it in a line, such as
// "questions: accuracy alone 0.871, with the others 0.904 (release 2)".
func (e LocalEvaluation) String() string {
	return acceptance.Result{Model: e.Model, Metric: e.Figure, Release: e.Release, Federated: e.Others,
		Local: e.Alone, Personal: e.Personal}.String()
}

// Worth is the former name of LocalEvaluation.
//
// Deprecated: Use LocalEvaluation.
type Worth = LocalEvaluation

// RefusedRelease is a release that a node does not serve.
type RefusedRelease = acceptance.RefusedRelease

// LaterEvaluation compares models on rows that trained and chose none of them.
type LaterEvaluation = livemetrics.Later

func (n *Node) localEvaluations() (all []LocalEvaluation) {
	for _, r := range n.evaluator.Results() {
		all = append(all, LocalEvaluation{Model: r.Model, Figure: r.Metric, Release: r.Release,
			Others: r.Federated, Alone: r.Local, Personal: r.Personal, Refused: r.Refused,
			Unjudged: r.NotEvaluated, Later: n.live.Later(r.Model)})
	}
	if n.server == nil {
		return all
	}
	for _, used := range n.server.InUse() { // with alone: false these are the only figures
		listed := slices.ContainsFunc(all, func(e LocalEvaluation) bool { return e.Model == used.Name })
		if later := n.live.Later(used.Name); later != nil && !listed {
			all = append(all, LocalEvaluation{Model: used.Name, Figure: later.Figure,
				Release: used.Version, Later: later})
		}
	}
	return all
}
