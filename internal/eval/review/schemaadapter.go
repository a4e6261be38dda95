package review

import (
	"fmt"
	"reflect"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// Comparable reports whether a model of an older schema can be measured on a job's rows: they have
// the same label, and all that the model reads. Vectors serve only their own encoder.
func Comparable(job, older *schemas.Schema) bool {
	lacks := func(c schemas.Column) bool {
		return !slices.ContainsFunc(job.Columns, func(o schemas.Column) bool {
			return o.Name == c.Name && o.Digest == c.Digest && (o.KeepsText() || !c.KeepsText())
		})
	}
	return schemas.NewTerms(job, older).Related() && reflect.DeepEqual(job.Image, older.Image) &&
		!slices.ContainsFunc(older.FeatureColumns(), lacks)
}

// NewLossAs is NewLoss for rows of the unit's schema, which may have grown since the model was
// made. The model sees each row as it would in a prediction. A label that it cannot give, such as a
// new class, counts against it.
func NewLossAs(m *model.Model, p task.Predictor, unit *schemas.Statistics) (*Loss, error) {
	job := unit.Schema()
	if m.Schema.Digest() == job.Digest() {
		return NewLoss(m, p, unit)
	}
	if !Comparable(job, m.Schema) {
		return nil, fmt.Errorf("its schema %s has another label or other columns than the job's",
			m.Schema.Name)
	}
	growing := *job
	growing.Grow = true // so numbers are cut to the model's range
	o := &schemaAdapter{model: m, predictor: p, job: unit,
		terms:       schemas.NewTerms(&growing, m.Schema),
		outputIndex: outputIndexes(m.Schema.LabelColumn(), job.LabelColumn())}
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

// schemaAdapter makes a model of an older schema predict in terms of a job's schema.
type schemaAdapter struct {
	model       *model.Model
	predictor   task.Predictor
	job         *schemas.Statistics
	terms       *schemas.Terms
	outputIndex []int // for each class or item of the job the model's output, or -1; otherwise nil

	x, out []float32 // of the rows that were read last
}

// outputIndexes returns for each class or item of a job's label its place in an older one, or -1.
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
			if len(job.Categories) > 0 { // listed ids count from 1
				own = byName[job.Categories[id-1]]
			}
			if own >= int(older.Min) && own <= int(older.Max) {
				places[id] = own
			}
		}
	}
	return places
}

// read makes the model's features of rows.
func (o *schemaAdapter) read(rows []schemas.Row) {
	width, row := o.model.Schema.Features(), make(schemas.Row, o.model.Schema.Values())
	o.x, o.out = resize(o.x, len(rows)*width), resize(o.out, len(rows)*o.model.Network.Outputs())
	for i := range rows {
		o.terms.Into(row, rows[i])
		o.model.Statistics.Features(row, o.x[i*width:][:width])
	}
}

// unknownLogit is the output for a class or item that a model does not know.
const unknownLogit = -1e30

// Predict answers for the rows that were read last, whose features in the job's terms it ignores.
func (o *schemaAdapter) Predict(_, outputs []float32) {
	o.predictor.Predict(o.x, o.out)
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
