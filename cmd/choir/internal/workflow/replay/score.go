package replay

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// grader passes the answers of a finished replay to package scorecard, period by period.
type grader struct {
	scorecard.Scorer
	table  *table
	labels *labelSpace
	nodes  []gradedNode
	// calibration adds the ratio of the mean prediction to the mean label.
	calibration bool

	answers                []*answer
	series, groups, owners numbering[nodeValue]
	owned                  map[*customer][]int32 // nil unless a customer's items are excluded
}

// These constants index the rows that a grader scores. atAnswer holds an index of grader.answers.
const atLabel, atOwner, atAnswer = 0, 1, 2

// nodeValue is a value of a column. Equal values on different nodes are unrelated.
type nodeValue struct {
	node int
	text string
}

type gradedNode struct {
	known   *scorecard.Known
	rows    []schemas.Row
	origins []scorecard.Origin
}

// tally holds the results of one source of predictions.
type tally struct {
	nodes      []scorecard.Scores
	outputs, y []float32 // only for the calibration
}

func (p *Player) newGrader(f *File) (_ *grader, err error) {
	g := &grader{table: p.table, labels: newLabelSpace(p.table.schema.LabelColumn()),
		calibration: p.calibration, nodes: make([]gradedNode, len(f.nodes)),
		series: numbering[nodeValue]{}, groups: numbering[nodeValue]{}, owners: numbering[nodeValue]{}}
	if p.table.history != nil && !p.first.repeats {
		g.owned = map[*customer][]int32{}
	}
	var all []schemas.Row
	for _, r := range f.rows {
		all = append(all, g.labelled(r.Row)...)
	}
	// Classes that no row has would always count as rare.
	frequencies := scorecard.NewKnown(g.schema())
	frequencies.Add(all)
	for _, period := range p.periods {
		for _, a := range slices.Concat(period.answers...) {
			g.labels.add(a.Row[g.table.label]) // a total may exceed every line
			g.labels.addPrediction(a.by[servedModel])
			g.labels.addPrediction(a.by[frozenModel])
		}
	}
	if g.Scorer, err = scorecard.ForAnswers(g.labels.column); err != nil {
		return nil, err
	}
	g.Scorer = g.Comparing(frequencies)
	for i := range g.nodes {
		g.nodes[i].known = scorecard.NewKnown(g.schema())
		g.nodes[i].known.Series = scorecard.IsSeries(p.table.schema)
	}
	return g, nil
}

// schema describes the grader's rows. Its time column supplies only the zone.
func (g *grader) schema() *schemas.Schema {
	return &schemas.Schema{Label: g.labels.column.Name, Columns: []schemas.Column{
		atLabel: g.labels.column, atOwner: {Name: "owner", Kind: schemas.ID, Owner: true},
		{Name: "time", Kind: schemas.Time, Zone: g.table.schema.Zone()}}}
}

func (g *grader) labelled(rows ...Row) (labels []schemas.Row) {
	for _, r := range rows {
		labels = append(labels, schemas.Row{atLabel: g.labels.add(r[g.table.label])})
	}
	return labels
}

// scoreRows sets the metrics of a result and its periods, and its verdict.
func (p *Player) scoreRows(f *File, r *Result) error {
	g, err := p.newGrader(f)
	if err != nil {
		return err
	}
	total := g.newTallies()
	var byPeriod [][]Metrics
	for i, batch := range f.periods {
		if i >= f.first {
			byPeriod = append(byPeriod, g.scorePeriod(p.periods[i-f.first], total))
		}
		for node, n := range g.nodes {
			n.known.Add(g.labelled(batch.learned(node)...))
		}
	}
	origins, baselines := scorecard.Origins{Schema: g.schema()}, make([][]scorecard.Scores, r.Nodes)
	for node, n := range g.nodes {
		origins.Rows = append(origins.Rows, n.origins...)
		for model, t := range total[:models] {
			g.Rerank(&t.nodes[node], n.rows, g.predictor(model))
		}
		for _, t := range total[models:] {
			g.Rerank(&t.nodes[node], n.rows, nil)
			baselines[node] = append(baselines[node], t.nodes[node])
		}
	}
	strongest, scores := scorecard.Strongest(g.Task, baselines)
	for i, period := range p.periods {
		period.setMetrics(byPeriod[i], strongest)
	}
	r.setMetrics(g.metrics(total), strongest)
	r.metrics = g.figures(scorecard.IsRare(r.Baseline[scorecard.AveragePrecision]))
	r.compared = asReported(g.Task.Figures()[0])
	r.BaselineName = strongest.Name(r.compared.Key)
	r.GainOverBaseline = scorecard.Compare(g.Task, total[servedModel].nodes, scores, origins)
	r.setDecision(scorecard.Decide(origins.Size(), r.GainOverBaseline.Lead()))
	return nil
}

func (g *grader) newTallies() []tally {
	all := make([]tally, models+scorecard.BaselinesOf(g.nodes[0].known.Series))
	for i := range all {
		all[i].nodes = make([]scorecard.Scores, len(g.nodes))
	}
	return all
}

// scorePeriod returns the metrics of each source in a period, and adds its scores to the total.
func (g *grader) scorePeriod(period *Period, total []tally) []Metrics {
	own := g.newTallies()
	for node, answers := range period.answers {
		b := g.batch(node, answers)
		sources := append([]scorecard.Predictor{g.predictor(servedModel), g.predictor(frozenModel)},
			g.Baselines(g.nodes[node].known)...)
		for i, predict := range sources {
			var outputs, y []float32
			if g.calibration {
				outputs, y = make([]float32, len(b.Rows)), make([]float32, len(b.Rows))
				predict(b, nil, outputs)
				g.Stats.RowLabels(b.Rows, y)
			}
			scores := g.Score(b, predict)
			for _, t := range []*tally{&own[i], &total[i]} {
				t.nodes[node].Append(scores)
				t.outputs, t.y = append(t.outputs, outputs...), append(t.y, y...)
			}
		}
	}
	return g.metrics(own)
}

// batch converts a node's answers to rows, and records those.
func (g *grader) batch(node int, answers []*answer) (b scorecard.Batch) {
	n, t := &g.nodes[node], g.table
	for _, a := range answers {
		group := cmp.Or(a.join(t.group), "\x00"+strconv.Itoa(len(g.answers)))
		row := schemas.Row{atLabel: g.labels.add(a.Row[t.label]), atOwner: math.NaN(),
			atAnswer: float64(len(g.answers))}
		if owner := a.join(t.rowOwner); owner != "" {
			row[atOwner] = float64(g.owners.of(nodeValue{node, owner}))
		}
		origin := scorecard.Origin{Row: row, Time: a.time,
			Group: int32(g.groups.of(nodeValue{node, group}))}
		if t.schema.History != nil {
			origin.Series = g.series.of(nodeValue{node, a.join(t.series)})
		}
		if a.naive != nil {
			b.Naive = append(b.Naive, *a.naive)
		}
		if g.owned != nil {
			for _, item := range a.purchases()[len(g.owned[a.customer]):] {
				g.owned[a.customer] = append(g.owned[a.customer], int32(g.labels.add(item)))
			}
			b.Has = append(b.Has, g.owned[a.customer])
		}
		b.Rows, g.answers = append(b.Rows, row), append(g.answers, a)
		n.rows, n.origins = append(n.rows, row), append(n.origins, origin)
	}
	return b
}

// predictor returns the predictor that repeats a model's answers.
func (g *grader) predictor(model int) scorecard.Predictor {
	return func(b scorecard.Batch, _, outputs []float32) {
		for i, row := range b.Rows {
			g.labels.write(g.Scorer, g.answers[int(row[atAnswer])].by[model],
				outputs[i*g.Outputs:][:g.Outputs])
		}
	}
}
