package initcmd

import (
	"fmt"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/difference"
	"choir.example/internal/job"
	"choir.example/internal/present/names"
)

const (
	minMaskedParties = 3
	// maxSingleSet is the largest number of nodes that form only one fixed set.
	maxSingleSet = 5
)

// jobPlan describes the job that choir init writes.
type jobPlan struct {
	schema  *schemas.Schema
	purpose string
	parties int
	plain   bool // the organiser has declined secure aggregation
}

func (j jobPlan) masked() bool { return !j.plain && j.parties >= minMaskedParties }

// file returns the contents of job.yaml.
func (j jobPlan) file() []byte {
	trains := "the default model; see docs/reference/defaults.md"
	if j.schema.Problem() == schemas.Texts {
		trains = "a language model; see " + schemas.LanguageGuide
	}
	text := fmt.Appendf(nil, `# Trains %s.
name: %q
schema: %s
purpose: %q
# Training starts when this many parties have joined.
parties: %d
# Interval between runs. Each run retrains the model with the rows that nodes have imported since.
every: 24h
%s`, trains, names.Display(j.schema.Name), shopsfile.Schema, j.purpose, j.parties,
		job.RoutineLines)
	if j.masked() {
		text = append(text, "# Secure aggregation. Invited nodes refuse jobs without it.\n"+
			"privacy: {updates: masked}\n"...)
	} else {
		text = append(text, "# No secure aggregation: the coordinators can read each party's "+
			"update.\nprivacy: {updates: plain}\n"...)
	}
	if j.schema.Problem() == schemas.Texts {
		text = append(text, "# Write this file with python3 -m choir.language BASE --save FILE.\n"+
			"architecture: {name: external, model: start.safetensors}\n"...)
	}
	if j.schema.Problem().IsForecast() {
		text = append(text, "# Trees follow the trend of a series.\narchitecture: {name: trees}\n"...)
	}
	// A node takes the intervals of totals from its own errors.
	if j.schema.LabelColumn().Kind == schemas.Numeric && j.schema.Problem() != schemas.Totals {
		text = append(text, "# Each prediction comes with an 80 % prediction interval.\n"+
			"quantiles: [0.1, 0.9]\n"...)
	}
	return text
}

// describeTrainer returns the further steps that a text label needs, or "".
func (j jobPlan) describeTrainer(dir string) string {
	if j.schema.Problem() != schemas.Texts {
		return ""
	}
	return fmt.Sprintf("Each party's node.yaml needs a trainer; see %s. Write the initial model:\n"+
		"  python3 -m choir.language BASE --save %s/start.safetensors\n\n", schemas.LanguageGuide, dir)
}

// describeProtection says whether the job uses secure aggregation, and what follows from that.
func (j jobPlan) describeProtection() string {
	const (
		masked = "The job uses secure aggregation, so the coordinators see only sums of the parties' " +
			"updates.\n"
		plain = "The coordinators see each party's updates, which can reveal information about its rows."
	)
	switch {
	case j.parties < minMaskedParties:
		return "The job cannot use secure aggregation, which needs three parties: with two, either " +
			"could subtract\nits own update from the sum and learn the other's.\n" + plain
	case j.plain:
		return "The job does not use secure aggregation, because of --plain.\n" + plain
	case difference.Supports(j.schema):
		return masked + "Each release needs three parties online, and at least half of them all."
	case j.parties <= maxSingleSet:
		return masked + "With up to five parties, each release needs all of them to be online."
	}
	return masked + "The parties form sets of three to five. Each release needs a set that is " +
		"completely online."
}
