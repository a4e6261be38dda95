package tryout

import (
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// localModels holds one model per node that the node could use without a federation.
type localModels struct {
	names   []string           // name of each node's model
	perNode []scorecard.Scores // scores on each node's test rows
}

// minSwitchZScore is the margin, in standard errors, that a node needs in order to choose its own
// kind of local model. By default, each node uses the kind that is best across all nodes. It
// switches only if another kind is better by this margin on its own validation rows. Without the
// margin, small nodes would often choose badly, and local training would look weaker than it is.
const minSwitchZScore = 1

// baselineName appears in the JSON output, which scripts read. The HTML report displays "baseline".
const baselineName = "trivial answer"

// bestLocal returns the best models that the nodes could use without a federation. The federated
// model must beat these models.
//
// It returns whichever of these options performs best on the test rows:
//
//   - Each node uses the kind of model that it chose on its own validation rows.
//   - All nodes use the same kind of model. Each kind is a separate option.
//   - All nodes use the baseline.
//
// The test rows are thus never used to select a model for an individual node.
func (r *Result) bestLocal(trivial []scorecard.Scores) localModels {
	best := r.selectLocal()
	consider := func(name string, perNode []scorecard.Scores) {
		if scorecard.Combine(r.task, perNode...).Advantage(scorecard.Combine(r.task, best.perNode...)) > 0 {
			best = localModels{slices.Repeat([]string{name}, len(perNode)), perNode}
		}
	}
	for _, m := range r.Models {
		var perNode []scorecard.Scores
		for _, own := range m.local {
			perNode = append(perNode, own.test)
		}
		consider(m.Name, perNode)
	}
	consider(baselineName, trivial)
	return best
}

// selectLocal returns the models that the nodes choose on their validation rows.
func (r *Result) selectLocal() (chosen localModels) {
	var typical *Model
	var best Metrics
	for _, m := range r.Models {
		var perNode []scorecard.Scores
		for _, own := range m.local {
			perNode = append(perNode, own.validation)
		}
		f := scorecard.Combine(r.task, perNode...)
		if typical == nil || task.Better(r.task, f.Values, best.Values) {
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

// clearlyBeats reports whether this local model is significantly better than the other one on the
// node's validation rows.
func (l *localResult) clearlyBeats(other *localResult) bool {
	if l.losses == nil || other.losses == nil {
		return l.losses != nil
	}
	return eval.Compare(l.losses, other.losses).Worse(minSwitchZScore, l.minEffect)
}
