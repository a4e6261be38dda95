package tryout

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// candidate is a model to try.
type candidate struct {
	name string
	job  job.Description // the keys that it names
	yaml string          // the same keys, as lines of a job file
}

// candidates returns the models that suit a data set, the default one first.
func candidates(d *dataset.Dataset) []candidate {
	if d.LabelKind() == schemas.ID {
		return recommenders(d)
	}
	all := []candidate{{name: "network", job: job.Defaults()}}
	if d.Schema.Image == nil && slices.ContainsFunc(d.Schema.FeatureColumns(), treesCanSplit) {
		trees := candidate{"trees", job.Defaults(), "architecture: {name: trees}\n"}
		trees.job.Architecture.Name = model.TreesName
		all = append(all, trees)
	}
	return all
}

// treesCanSplit reports whether trees can read a column.
func treesCanSplit(c schemas.Column) bool {
	return c.Kind == schemas.Numeric || c.Kind == schemas.Category || c.Kind == schemas.Boolean
}

// recommenders returns the kinds of recommenders. They offer items again if customers buy so.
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

// JobFile returns the YAML of a job that trains the model on real nodes once a day. name is the
// job's name, and schema the path of the schema relative to the job file.
func (m *Model) JobFile(name, schema string) []byte {
	return fmt.Appendf(nil, `# The best model of choir try: %s. All other keys keep their defaults.
name: %q
schema: %s
# The job trains again this long after each run, with the rows that nodes have imported meanwhile.
# A new model is served if it is better on the newest rows. One that renews the statistics or takes
# older rows back may be up to one standard error worse. Without every, the job trains once.
every: 24h
%s`, m.Name, name, schema, m.candidate.yaml)
}
