package tryout

import (
	"slices"

	"choir.example/model/task"
)

// rival is a way for all nodes to do without a federation. It has an entry for each node.
type rival struct {
	names  []string // of the models
	sheets []sheet  // on the test rows
}

// ownErrors is the number of standard errors by which a node's validation rows must prefer a model
// to the one that suits most nodes. A small node that always followed its own few rows would often
// choose badly, and alone would look weak.
const ownErrors = 1

// rival returns the best that nodes reach alone. Each node chooses its model on the validation
// rows. Joining must also beat each single kind of model and the trivial answer, so one of these
// takes over if it does better over all nodes. Thus the test rows can only count against joining,
// and never choose for a single node.
func (r *Result) rival(trivial []sheet) rival {
	best := r.chosenAlone()
	consider := func(name string, sheets []sheet) {
		if figuresOf(r.task, sheets...).lead(figuresOf(r.task, best.sheets...)) > 0 {
			best = rival{slices.Repeat([]string{name}, len(sheets)), sheets}
		}
	}
	for _, m := range r.Models {
		var sheets []sheet
		for _, own := range m.alone {
			sheets = append(sheets, own.test)
		}
		consider(m.Name, sheets)
	}
	consider("trivial answer", trivial)
	return best
}

// chosenAlone returns the models that the nodes choose on their validation rows.
func (r *Result) chosenAlone() (chosen rival) {
	var usual *Model
	var best Figures
	for _, m := range r.Models {
		var sheets []sheet
		for _, own := range m.alone {
			sheets = append(sheets, own.validation)
		}
		f := figuresOf(r.task, sheets...)
		if usual == nil || task.Better(r.task, f.values, best.values) {
			usual, best = m, f
		}
	}
	for i := range usual.alone {
		own := usual
		for _, m := range r.Models {
			if m.alone[i].clearlyBeats(own.alone[i]) {
				own = m
			}
		}
		chosen.names = append(chosen.names, own.Name)
		chosen.sheets = append(chosen.sheets, own.alone[i].test)
	}
	return chosen
}

// clearlyBeats compares two models of a node on its validation rows.
func (l *lone) clearlyBeats(other *lone) bool {
	if l.losses == nil || other.losses == nil {
		return l.losses != nil
	}
	c := l.comparison
	for i, loss := range l.losses {
		c.Add(loss, other.losses[i])
	}
	return c.ClearlyWorse(ownErrors)
}
