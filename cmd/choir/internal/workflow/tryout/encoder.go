package tryout

import (
	"context"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/textencoder/vectors"
	"choir.example/simulate/dataset"
)

// hashedName is the name of the comparison model that uses hashed n-grams instead of the schema's
// text encoders.
const hashedName = "hashed n-grams"

// encode replaces the texts in the simulated nodes' data (f) with embedding vectors from the text
// encoder. For comparison, it returns a second copy of the data, in which the texts are represented
// as hashed n-grams.
func (c Config) encode(f *fleet) (hashed *fleet, err error) {
	var rows []schemas.Row
	seen := map[*float64]bool{} // the two fleets of one shop share their rows
	for _, d := range []*dataset.Dataset{f.data, f.deployed().data} {
		for _, row := range slices.Concat(d.TrainRows, d.ValidationRows, d.TestRows) {
			if !seen[&row[0]] {
				seen[&row[0]], rows = true, append(rows, row)
			}
		}
	}
	// Load the data again with a schema that uses hashed n-grams instead of text encoders. Both
	// schemas accept exactly the same rows and the seed is the same, so the nodes and splits are
	// identical.
	c.Schema, c.Skipped = vectors.HashedSchema(c.Schema, rows, true), nil
	if hashed, err = loadFleet(c); err != nil {
		return nil, err
	}
	return hashed, c.Encode(rows)
}

// compareHashed trains the default model on hashed n-grams instead of a text encoder. It then
// measures how much better the best model is. The hashed model is only for comparison and is never
// selected, because the job must use the schema that the user asked for.
func (r *Result) compareHashed(ctx context.Context, c Config, f *fleet) error {
	one := candidate{name: hashedName, job: job.Defaults()}
	m, err := runTrial(ctx, c, f, one)
	if err != nil {
		r.Failed = append(r.Failed, fmt.Sprintf("%s: %v", hashedName, err))
		return ctx.Err()
	}
	for column := range vectors.Columns(c.Schema) {
		r.englishEncoder = r.englishEncoder || hub.IsEnglish(column.Encoder)
	}
	r.Hashed = m
	r.GainOverHashed = r.BestModel.gain(f.evaluated, r.BestModel.servedScores, m.servedScores)
	return nil
}

// EncoderNote describes the text encoder's gain over hashed n-grams. It returns "" if the schema
// has no encoder.
func (r *Result) EncoderNote() string {
	g := r.GainOverHashed
	if g == nil {
		return ""
	}
	text := fmt.Sprintf("The text encoder gives a gain of %v in %s over hashed n-grams",
		g, r.metricTitle())
	if g.Low != nil {
		text += fmt.Sprintf(" (95 %% confidence interval %s)", g.Interval())
	}
	switch {
	case g.ClearlyAbove():
		return text + "."
	case g.ClearlyBelow():
		text += ", so it makes the model worse; try again without the encoder."
	default:
		text += ", which is not statistically significant; n-gram models are smaller and faster."
	}
	if r.englishEncoder && g.Value < 0 {
		text += " This encoder supports only English; for other languages, try " +
			"--encoder " + hub.Multilingual
	}
	return text
}
