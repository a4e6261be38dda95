package tryout

import (
	"slices"

	"choir.example/internal/eval"
	"choir.example/model/task"
)

// localModels is a way for all nodes to do without a federation. It has an entry for each node.
type localModels struct {
	names   []string // of the models
	perNode []scores // on the test rows
}

// minSwitchZScore is the number of standard errors by which a node's validation rows must prefer a
// model to the one that suits most nodes. A small node that always followed its own few rows would
// often choose badly, and local training would look weak.
const minSwitchZScore = 1

// bestLocal returns the nodes' best local models. Each node chooses its model on the validation
// rows. The federated model must also beat each single kind of model and the baseline, so one of
// these takes over if it does better over all nodes. Thus the test rows can only count against
// federation, and never choose for a single node.
func (r *Result) bestLocal(trivial []scores) localModels {
	best := r.selectLocal()
	consider := func(name string, perNode []scores) {
		if metricsOf(r.task, perNode...).advantage(metricsOf(r.task, best.perNode...)) > 0 {
			best = localModels{slices.Repeat([]string{name}, len(perNode)), perNode}
		}
	}
	for _, m := range r.Models {
		var perNode []scores
		for _, own := range m.local {
			perNode = append(perNode, own.test)
		}
		consider(m.Name, perNode)
	}
	consider("trivial answer", trivial)
	return best
}

// selectLocal returns the models that the nodes choose on their validation rows.
func (r *Result) selectLocal() (chosen localModels) {
	var typical *Model
	var best Metrics
	for _, m := range r.Models {
		var perNode []scores
		for _, own := range m.local {
			perNode = append(perNode, own.validation)
		}
		f := metricsOf(r.task, perNode...)
		if typical == nil || task.Better(r.task, f.values, best.values) {
			typical, best = m, f
		}
	}
	for i := range typical.local {
		own := typical
		for _, m := range r.Models {
			if m.local[i].clearlyBeats(own.local[i]) {
				own = m
			}
		}
		chosen.names = append(chosen.names, own.Name)
		chosen.perNode = append(chosen.perNode, own.local[i].test)
	}
	return chosen
}

// clearlyBeats compares two models of a node on its validation rows.
func (l *localResult) clearlyBeats(other *localResult) bool {
	if l.losses == nil || other.losses == nil {
		return l.losses != nil
	}
	return eval.Compare(l.losses, other.losses).Worse(minSwitchZScore, l.minEffect)
}
