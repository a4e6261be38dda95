package demo

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// predict returns a model's outputs for rows, and their labels.
func predict(m *model.Model, rows []schemas.Row) (outputs, y []float32) {
	x, y := m.Statistics.Matrix(rows)
	outputs = make([]float32, len(y)*m.Network.Outputs())
	m.Predictor().Predict(x, outputs)
	return outputs, y
}

// evaluate evaluates one model on all nodes, or each node's own model. All models must use the same
// column statistics.
func (d *Description) evaluate(parts []datasets.Parts, models ...*model.Model) (Training, error) {
	s, err := scorecard.For(models[0])
	if err != nil {
		return Training{}, err
	}
	var held []scorecard.Scores
	var validation model.Evaluation // summed over the nodes, like that of a round
	var served scorecard.Predictor
	for i, p := range parts {
		if i < len(models) {
			served = scorecard.Shared(models[i].Predictor())
		}
		owned := schemas.NewHoldings(s.Stats.Schema(), slices.Concat(p.Train, p.Validation, p.Held))
		score := func(rows []schemas.Row) scorecard.Scores {
			return s.Score(scorecard.Batch{Rows: rows, Has: owned.Before(rows)}, served)
		}
		held = append(held, score(p.Held))
		validation.Add(score(p.Validation).Sums)
	}
	return Training{Held: knownMetrics(scorecard.Combine(s.Task, held...), d.metrics),
		Validation: summedMetrics(s.Task, validation)}, nil
}

// addBaseline adds the strongest baseline for a release's label to the result.
func (d *demo) addBaseline(m *model.Model) error {
	s, err := scorecard.For(m)
	if err != nil {
		return err
	}
	var all [][]scorecard.Scores
	for _, p := range d.parts {
		known := scorecard.NewKnown(m.Schema)
		known.Add(slices.Concat(p.Train, p.Validation))
		all = append(all, s.ScoreBaselines(scorecard.Batch{Rows: p.Held}, known))
	}
	_, scores := scorecard.Strongest(s.Task, all)
	d.result.Trained = append(d.result.Trained, Training{Key: "trivial", Name: "baseline: no model",
		Held: knownMetrics(scorecard.Combine(s.Task, scores...), d.description.metrics)})
	return nil
}

// summedMetrics returns the metrics that can be computed from an evaluation's totals.
func summedMetrics(t task.Task, sum model.Evaluation) []Figure {
	return knownMetrics(scorecard.Combine(t, scorecard.Scores{Sums: sum}), figuresOf(t.Figures()))
}

// knownMetrics returns the wanted metrics that have a value.
func knownMetrics(m scorecard.Metrics, wanted []Figure) (known []Figure) {
	for _, f := range wanted {
		if f.Value = m.Value(f.Key); !math.IsNaN(f.Value) {
			known = append(known, f)
		}
	}
	return known
}

func figuresOf(metrics []task.Figure) (all []Figure) {
	for _, f := range metrics {
		all = append(all, Figure{Key: f.Key, Title: f.Title})
	}
	return all
}

// findMetric returns the value of the metric with the given key, or 0 if there is none.
func findMetric(all []Figure, key string) float64 {
	for _, f := range all {
		if f.Key == key {
			return f.Value
		}
	}
	return 0
}

// evaluateVariants downloads each released variant and evaluates it on the held-out rows of all
// nodes.
func (d *demo) evaluateVariants(ctx context.Context) error {
	d.progress("measuring the variants' quality and latency")
	rel, err := d.f.Operator().GetRelease(ctx, &choirv1.ReleaseRequest{Model: d.spec.Model})
	if err != nil {
		return fmt.Errorf("get release: %w", err)
	}
	all := []datasets.Parts{poolRows(d.parts)}
	var calls []timedCall
	for _, v := range rel.Variants {
		if !v.Published {
			d.result.Problems = append(d.result.Problems,
				fmt.Sprintf("variant %s was withheld: %s", v.Name, v.Reason))
			continue
		}
		body, err := d.f.Blob(ctx, v.Blob)
		if err != nil {
			return fmt.Errorf("get variant %s: %w", v.Name, err)
		}
		m, err := model.Decode(body)
		if err != nil {
			return fmt.Errorf("variant %s: %w", v.Name, err)
		}
		if err := d.saveModel(d.spec.Model+"-"+v.Name+".safetensors", body); err != nil {
			return err
		}
		evaluated, call, err := d.measure(m, all)
		if err != nil {
			return fmt.Errorf("evaluate variant %s: %w", v.Name, err)
		}
		found := DemoVariant{
			Name: v.Name, Bytes: len(body),
			Digest: fmt.Sprintf("%x", v.Blob), Figure: evaluated.Held[0],
		}
		d.result.Released = append(d.result.Released, found)
		calls = append(calls, call)
		if v.Name == "float32" {
			evaluated.Key, evaluated.Name = "federated", "all nodes (federated)"
			d.result.Trained = slices.Insert(d.result.Trained, 0, evaluated)
			d.addCurvePoint(d.cfg.Rounds, v.Evaluation)
			if p := d.result.Privacy; p != nil {
				// This cannot fail, because the demo's test rows include positive labels.
				p.MeanRatio, _ = eval.MeanRatioOfRows(m.Predictor().Predict, m.Network.Outputs(),
					m.Statistics, all[0].Held)
			}
			if d.schema.Problem().UsesLog() {
				key := found.Figure.Key
				d.result.HistogramGap = math.Abs(findMetric(publishedMetrics(v.Evaluation), key) -
					findMetric(evaluated.Validation, key))
			} else if d.result.HistogramGap, err = histogramGap(m, all[0].Validation); err != nil {
				return err
			} else if err := d.addBaseline(m); err != nil {
				return err
			}
		}
	}
	start := time.Now()
	for i, lat := range timeCalls(func() time.Duration { return time.Since(start) }, calls) {
		v := &d.result.Released[i]
		v.P50, v.P99 = lat.P50, lat.P99
		if v.Name != "student" {
			d.result.Variants = append(d.result.Variants, *v)
		}
	}
	var bytes, updates int64
	for _, p := range d.result.Sent {
		bytes, updates = bytes+p.Bytes, updates+int64(p.Updates)
	}
	d.result.Uplink = bytes / max(updates, 1)
	return d.saveItemNames()
}

// measure returns a variant's metrics, and the prediction to time on the pooled rows.
func (d *demo) measure(m *model.Model, all []datasets.Parts) (Training, timedCall, error) {
	if d.schema.Problem().UsesLog() {
		evaluated, call := d.measureBaskets(m)
		return evaluated, call, nil
	}
	evaluated, err := d.description.evaluate(d.parts, m)
	return evaluated, predictRow(m, all[0].Held), err
}

// histogramGap computes a model's primary metric on the given rows in two ways: exactly, and from
// the sums (such as score histograms) that nodes report. It returns the absolute difference.
func histogramGap(m *model.Model, rows []schemas.Row) (float64, error) {
	labelTask, err := task.OfModel(m)
	if err != nil {
		return 0, err
	}
	outputs, y := predict(m, rows)
	values, err := labelTask.Score(outputs, y)
	if err != nil {
		return 0, err
	}
	sum := labelTask.Measure(outputs, y)
	summed := task.Values(labelTask, &sum)[0]
	for _, v := range values {
		if v.Key == labelTask.Figures()[0].Key && summed != task.Unknown {
			return math.Abs(float64(summed)/1e6 - v.Value), nil
		}
	}
	return 0, nil // the metric cannot be computed on these rows
}

// Latency holds the median and 99th percentile of prediction times, in microseconds.
type Latency struct{ P50, P99 float64 }

// timedCall makes the prediction for example i.
type timedCall func(i int)

// predictRow returns a call that computes the features of one row and predicts from them.
func predictRow(m *model.Model, rows []schemas.Row) timedCall {
	p := m.Predictor()
	x, z := make([]float32, m.Network.Inputs()), make([]float32, m.Network.Outputs())
	return func(i int) {
		m.Statistics.Features(rows[i%len(rows)], x)
		p.Predict(x, z)
	}
}

// timeCalls measures the latency of each call on the same examples, in this goroutine. The calls
// take short turns, because a shared core can run at half its speed for many milliseconds. Each
// turn starts with a few predictions that warm up the caches and are not timed.
func timeCalls(now func() time.Duration, calls []timedCall) (latencies []Latency) {
	const turns, perTurn, warmUp = 100, 50, 10
	times := make([][]time.Duration, len(calls))
	for turn := range turns {
		for k := range calls {
			c := (turn + k) % len(calls) // the first call of a turn loads the examples into the cache
			for i := range perTurn {
				start := now()
				calls[c](turn*perTurn + i)
				if i >= warmUp {
					times[c] = append(times[c], now()-start)
				}
			}
		}
	}
	for _, own := range times {
		latencies = append(latencies, quantiles(own))
	}
	return latencies
}

func quantiles(times []time.Duration) Latency {
	at := func(q float64) float64 { return float64(eval.UpperQuantile(times, q)) / 1e3 }
	return Latency{at(0.5), at(0.99)}
}
