// Package defaults chooses how a job trains if its file does not say so. The choice follows from
// the schema and consists of ordinary keys, which the job then records. So a change of these rules
// changes no stored job. docs/defaults.md gives the reasons and the figures.
//
//	d := defaults.For(schema, settings)
//	settings, rounds, patience = d.Settings, d.Rounds, d.Patience
package defaults

import (
	"choir.example/fedavg"
	"choir.example/model"
	"choir.example/model/data"
)

// Job is how a job trains by default.
type Job struct {
	fedavg.Settings
	// Rounds is the most training rounds. A job without Patience trains them all.
	Rounds uint64
	// Patience is the number of rounds without a better model that end the training. It is 0 for a
	// private job, whose nodes measure nothing.
	Patience uint32
}

// For completes the settings of a job that names none of architecture, local and strategy. It keeps
// all that the job does name, such as privacy, quantiles or a robust rule, and chooses what goes
// with it. The result may need the newest protocol version.
func For(schema *data.Schema, named fedavg.Settings) Job {
	j := Job{Settings: named, Rounds: 100, Patience: 10}
	j.Architecture = model.UsualFor(schema)
	j.Local = j.Local.UsualFor(j.Architecture, j.Strategy.Name)
	if named.Privacy.Protects() {
		j.Rounds, j.Patience = 20, 0
	}
	return j
}
