package stopping_test

import (
	"testing"

	"choir.example/internal/eval/stopping"
	"choir.example/model/task"
)

// Set a is easy and set b is hard, so an overall metric depends more on which sets participated
// than on the model.
func TestModelsAreComparedOnTheSameSets(t *testing.T) {
	point := func(auc int64, losses map[string]int64) (p stopping.Point) {
		p.Values, p.Sets = []int64{auc, 0, 0, 0}, map[string]stopping.SetLoss{}
		for set, loss := range losses {
			p.Sets[set], p.Examples = stopping.SetLoss{Examples: 100, Loss: 100 * loss}, p.Examples+100
		}
		return p
	}
	type losses = map[string]int64
	both := point(800_000, losses{"a": 10, "b": 90})
	for name, c := range map[string]struct {
		latest, best       stopping.Point
		better, comparable bool
	}{
		"the same sets":        {point(850_000, losses{"a": 11, "b": 91}), both, true, true},
		"only the easy set":    {point(990_000, losses{"a": 12}), both, false, true},
		"only the hard set":    {point(600_000, losses{"b": 80}), both, true, true},
		"a newcomer's set":     {point(990_000, losses{"c": 1}), both, false, false},
		"before the sets":      {both, stopping.Point{Examples: 9, Values: []int64{990_000}}, true, true},
		"no best point so far": {both, stopping.Point{}, true, true},
	} {
		better, comparable := stopping.Rule{Patience: 3, MinGain: 1000}.Compare(task.ForClasses(1),
			c.latest, c.best)
		if better != c.better || comparable != c.comparable {
			t.Errorf("%s: better %v, comparable %v", name, better, comparable)
		}
	}
}
