package job

import (
	"cmp"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// Defaults of a job with protect: node. A round that closes early still gets the full noise, and
// its devices have spent their budget, so rounds wait much longer than those of other device jobs.
const (
	centralGoal     = 100
	centralWait     = 24 * time.Hour
	centralDuration = 7 * 24 * time.Hour
)

// completeCentral chooses the optimiser and the rounds of a job with protect: node.
func (d *Description) completeCentral(b Basis) {
	if !mechanism.Central(d.Privacy) {
		return
	}
	if d.hasDefaultOptimiser() && d.FamilyPart().Has(capability.Gradients) {
		// Clipped updates are short and rounds are few, so the server takes long steps.
		d.Local.LearningRate = .1
		d.Strategy = fedavg.StrategySettings{Name: "fedavgm", Momentum: .7, ServerRate: 10}
	}
	if d.Recommend != model.RecommendCounts && !b.hasKey("goal") {
		d.Goal = cmp.Or(d.Goal, max(centralGoal, d.MinimumCohort))
	}
	if d.Wait == Defaults().Wait && !b.hasKey("wait") {
		d.Wait = centralWait
	}
	d.Duration = cmp.Or(d.Duration, new(centralDuration))
}

// centralSettings prefers counts and linear models, which lose the least to noise.
func centralSettings(schema *schemas.Schema, s fedavg.Settings) fedavg.Settings {
	a := model.DefaultArchitecture(schema)
	recommends := schema.LabelColumn().Kind == schemas.ID && a.Name == "next-item"
	if recommends && schema.Classes() <= model.MaxCountedItems+1 {
		s.Recommend = cmp.Or(s.Recommend, model.RecommendCounts)
	}
	if a.Name == "mlp" {
		a = model.Architecture{Name: model.WideDeepName, Hidden: []int{}}
		s.Init = cmp.Or(s.Init, model.InitBaseRate)
	}
	s.Architecture = a
	return s
}
