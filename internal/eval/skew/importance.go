package skew

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/kernel"
	"choir.example/model"
	"choir.example/model/task"
)

// Limits on the number of synthetic rows in a probe, and on the number of their inputs or outputs.
const probeRows, probeValues = 1024, 1 << 20

// probe measures how much a model relies on its inputs. It needs no labels and no rows, because it
// predicts synthetic rows that are drawn from the release's statistics.
type probe struct {
	model       *model.Model
	predictor   task.Predictor
	features    []schemas.Column // the column of each feature
	x           []float32
	predictions []float32 // for x
	variance    float64   // of the label, summed over its classes
}

func newProbe(m *model.Model, predictor task.Predictor, own []schemas.Row) *probe {
	n := min(probeRows, max(probeValues/max(m.Network.Inputs(), m.Network.Outputs()), 2))
	p := &probe{model: m, predictor: predictor, features: m.Schema.FeatureColumns(),
		x: m.Statistics.Synthetic(n, 1), variance: 1}
	p.setTexts(own)
	p.predictions = p.predict(p.x)
	if m.Schema.LabelColumn().Kind == schemas.Numeric {
		return p // the label is standardised
	}
	means := make([]float64, len(p.predictions)/n)
	for i, probability := range p.predictions {
		means[i%len(means)] += float64(probability) / float64(n)
	}
	for _, mean := range means {
		p.variance -= mean * mean
	}
	return p
}

// setTexts replaces the synthetic rows' hashed texts, whose random words cancel each other out. It
// takes the texts of real rows if there are any. Otherwise each text repeats one word, because the
// words of a real text tend to agree.
func (p *probe) setTexts(own []schemas.Row) {
	width := len(p.features)
	sample := make([]float32, width)
	for r := range len(p.x) / width {
		if len(own) > 0 {
			// The step is a large prime, so that adjacent probe rows get unrelated texts.
			p.model.Statistics.Features(own[r*7919%len(own)], sample)
		}
		row := p.x[r*width:]
		for k := range p.features {
			switch c := &p.features[k]; {
			case c.Kind != schemas.Text || c.Encoder != "":
			case len(own) > 0:
				row[k] = sample[k]
			case k > 0 && p.features[k-1].Name == c.Name:
				row[k] = row[k-1]
			}
		}
	}
}

// predict returns each row's standardised value, or the probabilities of all its classes.
func (p *probe) predict(x []float32) (all []float32) {
	width, s := p.model.Network.Outputs(), p.model.Schema
	outputs := make([]float32, len(x)/len(p.features)*width)
	p.predictor.Predict(x, outputs)
	kind, classes := s.LabelColumn().Kind, make([]float32, s.Classes())
	for row := range slices.Chunk(outputs, width) {
		switch kind {
		case schemas.Numeric:
			all = append(all, row[0])
		case schemas.Boolean:
			yes := float32(model.Probability(row[0]))
			all = append(all, 1-yes, yes)
		default:
			kernel.Softmax(classes, row[:len(classes)])
			all = append(all, classes...)
		}
	}
	return all
}

// importance returns the variance of the predictions that is due to a column, as a fraction of the
// label's variance. This is the column's total effect (Jansen 1999): half the mean squared change
// of the prediction when the column takes its value from another row.
func (p *probe) importance(column string) float64 {
	x, width := slices.Clone(p.x), len(p.features)
	for k := range p.features {
		for at := k; p.features[k].Name == column && at < len(x); at += width {
			x[at] = p.x[(at+width)%len(x)]
		}
	}
	var sum float64
	for i, changed := range p.predict(x) {
		change := float64(changed - p.predictions[i])
		sum += change * change
	}
	return sum / float64(2*len(x)/width) / p.variance
}
