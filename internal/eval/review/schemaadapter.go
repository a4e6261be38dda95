package review

import (
	"fmt"
	"reflect"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/forecast"
	"choir.example/model"
	"choir.example/model/task"
)

// Comparable reports whether a model with an older schema can be evaluated on a job's rows. The
// rows must have the same label and every column that the model reads. Text embeddings are
// compatible only if they come from the same encoder.
func Comparable(job, older *schemas.Schema) bool {
	lacks := func(c schemas.Column) bool {
		return !slices.ContainsFunc(job.Columns, func(o schemas.Column) bool {
			return o.Name == c.Name && o.Digest == c.Digest && (o.KeepsText() || !c.KeepsText())
		})
	}
	return schemas.NewTerms(job, older).Related() && reflect.DeepEqual(job.Image, older.Image) &&
		!slices.ContainsFunc(older.FeatureColumns(), lacks) && !HistoryRetimed(job, older)
}

// HistoryRetimed reports whether both schemas have history features, but differ in what is known
// when. Features of the same name then have different meanings. So do labels that are summed
// differently.
func HistoryRetimed(a, b *schemas.Schema) bool {
	if (a.Problem() == schemas.Totals) != (b.Problem() == schemas.Totals) ||
		a.Problem() == schemas.Totals && a.History.By[0] != b.History.By[0] {
		return true
	}
	if a.History == nil || b.History == nil {
		return false
	}
	horizonA, stepA := schemas.HorizonAndStep(a.History)
	horizonB, stepB := schemas.HorizonAndStep(b.History)
	return horizonA != horizonB || stepA != stepB || schemas.LabelDelay(a) != schemas.LabelDelay(b)
}

// NewLossAs is like NewLoss, but for rows whose schema may have been extended since the model was
// trained. The rows must have the schema unit.Schema(). Each row is converted to the model's schema
// in the same way as a prediction request. If the model cannot predict a row's label, such as a new
// class, the row counts as a wrong prediction.
func NewLossAs(m *model.Model, p task.Predictor, unit *schemas.Statistics) (*Loss, error) {
	job := unit.Schema()
	if m.Schema.Digest() == job.Digest() {
		return NewLoss(m, p, unit)
	}
	return NewLossOn(job, m, p, unit)
}

// NewLossOn is like NewLossAs, but for rows of the given schema, which has the label of
// unit.Schema(); see OwnInputs. Inputs that the rows lack are missing.
func NewLossOn(
	rows *schemas.Schema, m *model.Model, p task.Predictor, unit *schemas.Statistics,
) (*Loss, error) {
	job := unit.Schema()
	if why := WhyIncomparable(job, m.Schema); why != "" {
		return nil, fmt.Errorf("the model cannot be evaluated on the job's rows: %s", why)
	}
	growing := *rows
	// Set `Grow` so that out-of-range numbers are clipped when rows are converted to the model's
	// schema.
	growing.Grow = true
	o := &schemaAdapter{model: m, predictor: p, mix: forecast.Public(m), job: unit,
		terms:       schemas.NewTerms(&growing, m.Schema),
		outputIndex: outputIndexes(m.Schema.LabelColumn(), job.LabelColumn())}
	if rows != job {
		o.toJob = schemas.NewTerms(&growing, job)
	}
	l, err := NewLoss(&model.Model{Network: m.Network, Schema: job, Statistics: unit}, o, unit)
	if err != nil {
		return nil, err
	}
	l.adapter = o
	if o.outputIndex != nil {
		l.outputs = len(o.outputIndex)
	}
	return l, nil
}

// schemaAdapter wraps a model with an older schema so that its inputs and outputs match a job's
// schema.
type schemaAdapter struct {
	model     *model.Model
	predictor task.Predictor
	mix       func(rows []schemas.Row, outputs []float32)
	job       *schemas.Statistics
	terms     *schemas.Terms
	// toJob converts the rows to the job's schema. It is nil if they already have it.
	toJob *schemas.Terms
	// outputIndex maps each class or item in the job's schema to the model's output for it, or to
	// -1 if the model has none. It is nil for other kinds of label.
	outputIndex []int

	// The rows last passed to the read method, in the model's schema, and their features and
	// outputs.
	rows   []schemas.Row
	x, out []float32
}

// outputIndexes matches the label column of a job's schema with the label column of an older
// schema. For each class or item in the job's schema, it returns the index in the older schema, or
// -1 if the older schema does not have it.
func outputIndexes(older, job *schemas.Column) (places []int) {
	byName := map[string]int{}
	for i, name := range older.Categories {
		byName[name] = i + 1
	}
	switch {
	case job.Kind == schemas.Category:
		for _, name := range job.Categories {
			places = append(places, byName[name]-1)
		}
	case job.Kind == schemas.ID:
		places = slices.Repeat([]int{-1}, int(job.Max)+1)
		for id := int(job.Min); id < len(places); id++ {
			own := id
			// If the column lists item names, look up each item in the older schema by its name.
			// The first name in the list belongs to id 1.
			if len(job.Categories) > 0 {
				own = byName[job.Categories[id-1]]
			}
			if own >= int(older.Min) && own <= int(older.Max) {
				places[id] = own
			}
		}
	}
	return places
}

// read converts rows to the model's features, for the next call to Predict.
func (o *schemaAdapter) read(rows []schemas.Row) {
	width := o.model.Schema.Features()
	o.x, o.out = resize(o.x, len(rows)*width), resize(o.out, len(rows)*o.model.Network.Outputs())
	o.rows = o.rows[:0]
	for i, row := range rows {
		o.rows = append(o.rows, o.terms.Convert(row))
		o.model.Statistics.Features(o.rows[i], o.x[i*width:][:width])
	}
}

// jobRows returns the rows in the job's schema.
func (o *schemaAdapter) jobRows(rows []schemas.Row) []schemas.Row {
	if o == nil || o.toJob == nil {
		return rows
	}
	out := make([]schemas.Row, len(rows))
	for i, row := range rows {
		out[i] = o.toJob.Convert(row)
	}
	return out
}

// unknownLogit is the logit for a class or item that is not in the model's vocabulary.
const unknownLogit = -1e30

// Predict computes the outputs for the rows that were last passed to o.read. It ignores its first
// argument, because those features are encoded with the job's schema rather than the model's.
func (o *schemaAdapter) Predict(_, outputs []float32) {
	o.predictor.Predict(o.x, o.out)
	o.mix(o.rows, o.out)
	if o.outputIndex != nil {
		for i := range outputs {
			row, place := i/len(o.outputIndex), o.outputIndex[i%len(o.outputIndex)]
			outputs[i] = unknownLogit
			if place >= 0 {
				outputs[i] = o.out[row*o.model.Network.Outputs()+place]
			}
		}
		return
	}
	copy(outputs, o.out)
	if job := o.job.Schema(); job.LabelColumn().Kind == schemas.Numeric {
		rows, label := []schemas.Row{make(schemas.Row, job.Values())}, job.LabelPlace()
		for i, y := range o.out {
			rows[0][label] = o.model.Statistics.Value(y)
			o.job.RowLabels(rows, outputs[i:i+1])
		}
	}
}
