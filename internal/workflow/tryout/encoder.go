package tryout

import (
	"context"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/textencoder/hub"
	"choir.example/internal/textencoder/vectors"
)

// hashedName is the name of the model that does without the schema's encoders.
const hashedName = "hashed n-grams"

// encode puts vectors in place of the fleet's texts. It returns the same fleet with hashed n-grams.
func (c Config) encode(f *fleet) (hashed *fleet, err error) {
	var rows []schemas.Row
	for _, part := range [][]schemas.Row{f.data.TrainRows, f.data.ValidationRows, f.data.TestRows} {
		rows = append(rows, part...)
	}
	// A column that keeps its texts takes the same rows, so the seed divides them alike.
	c.Schema, c.Skipped = vectors.HashedSchema(c.Schema, rows, true), nil
	if hashed, err = loadFleet(c); err != nil {
		return nil, err
	}
	return hashed, c.Encode(rows)
}

// compareHashed trains the default model on hashed n-grams, and measures what the best model gains
// over it. It does not compete: the job has the schema that the user asked for.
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

// EncoderNote says what the encoder gains over hashed n-grams. It is empty without an encoder.
func (r *Result) EncoderNote() string {
	g := r.GainOverHashed
	if g == nil {
		return ""
	}
	text := fmt.Sprintf("The encoder gains %v in %s over hashed n-grams", g, r.metricTitle())
	if g.Low != nil {
		text += fmt.Sprintf(" (95 %% interval %s)", g.Interval())
	}
	switch {
	case g.clearlyAbove():
		return text + "."
	case g.clearlyBelow():
		text += ", so it does harm here; try again without it."
	default:
		text += ", which may be chance; n-grams are smaller and faster."
	}
	if r.englishEncoder && g.Value < 0 {
		text += " It reads only English; for other languages try --encoder " + hub.Multilingual
	}
	return text
}
