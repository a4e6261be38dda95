package tryout

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// candidate is a kind of model to train and compare.
type candidate struct {
	name string
	job  job.Description // the default job settings, plus the settings that select this kind of model
	yaml string          // the non-default settings, as lines of a job file
}

const maxTreeClasses = 256 // trees refuse a label with more classes

// candidates returns the models that suit a data set, starting with the default model.
func candidates(d *dataset.Dataset) []candidate {
	if d.LabelKind() == schemas.ID {
		return recommenders(d)
	}
	all := []candidate{{name: "network", job: job.Defaults()}}
	if d.Schema.Image == nil && len(d.Schema.LabelColumn().Categories) <= maxTreeClasses &&
		slices.ContainsFunc(d.Schema.FeatureColumns(), treesCanSplit) {
		trees := candidate{"trees", job.Defaults(), "architecture: {name: trees}\n"}
		trees.job.Architecture.Name = model.TreesName
		all = append(all, trees)
	}
	if d.Schema.Problem() == schemas.Totals { // only trees learn a correction to the smoothed forecast
		return all[len(all)-1:] // the intervals come from each node's mix
	}
	if d.LabelKind() == schemas.Numeric {
		for i := range all {
			all[i].job.Quantiles = []float64{.1, .9}
			all[i].yaml += "# Each prediction comes with an 80 % prediction interval.\n" +
				"quantiles: [0.1, 0.9]\n"
		}
	}
	return all
}

// treesCanSplit reports whether trees can use the column as a feature.
func treesCanSplit(c schemas.Column) bool {
	return c.Kind == schemas.Numeric || c.Kind == schemas.Category || c.Kind == schemas.Boolean
}

// recommenders returns the candidate recommenders. If at least a tenth of the validation rows are
// repeat purchases, the candidates are allowed to recommend items that a customer already has.
func recommenders(d *dataset.Dataset) (all []candidate) {
	repeats := 0
	for i, has := range d.ValidationHas {
		if slices.Contains(has, int32(d.ValidationRows[i].Label(d.Schema))) {
			repeats++
		}
	}
	for _, kind := range []string{model.RecommendNeural, model.RecommendCounts} {
		c := candidate{name: kind, job: job.Defaults(), yaml: "recommend: " + kind + "\n"}
		c.job.Recommend = kind
		if c.job.Repeats = repeats > 0 && 10*repeats >= len(d.ValidationHas); c.job.Repeats {
			c.yaml += "repeats: true\n"
		}
		all = append(all, c)
	}
	return all
}

// basketsYAML holds the job's settings for a schema with baskets.
const basketsYAML = `# Predicts a customer's next basket. If the order of single items matters, as for clicks, set
# recommend: neural for a sequence model and remove the backtest. choir try did not test that model.
recommend: baskets
`

// eventsYAML is basketsYAML for an event log.
const eventsYAML = `# Predicts a visitor's next view and purchase from the session's events.
recommend: events
`

// JobFile returns the YAML of a job that trains the model on real nodes once a day. Its arguments
// are the job's name and the path of the schema, relative to the job file.
func (m *Model) JobFile(name, schema string) []byte {
	rule := `# A new model is served if it is better on the newest rows. If its run recomputed the statistics or
# included older rows again, the model is served even if it is up to one standard error worse.`
	if m.Name == model.RecommendBaskets || m.Name == model.RecommendEvents {
		rule = "# A new model is served unless it is significantly worse on the " +
			scorecard.LogOf(m.data.Schema).Newest() + "."
	}
	return fmt.Appendf(nil, `# Best model found by choir try: %s. Other settings use defaults.
name: %q
schema: %s
# Interval between runs. Each run retrains the model with the rows that nodes have imported since.
%s
# To train only once, remove the next line.
every: 24h
%s# choir try has pooled the files, so the coordinator may read each node's update. If other owners
# will join, write masked before the first choir up.
privacy: {updates: plain}
%s`, m.Name, name, schema, rule, job.RoutineLines, m.candidate.yaml)
}
