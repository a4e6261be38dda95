package livemetrics

import (
	"cmp"
	"math"
	"slices"

	features "choir.example/internal/data/history"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// score scores those of a period's predictions whose outcomes `wanted` selects.
func (j *joinedLog) score(of predictionlog.Period, wanted func(*outcome) bool) (Period, error) {
	p, release := Period{Day: of.Day, Release: of.Release}, j.schemaOf(of)
	if release == nil {
		return p, j.table.Err()
	}
	sheet, err := j.newAnswerSheet(release)
	if err = cmp.Or(err, j.pause()); err != nil {
		return p, err
	}
	each := func(do func(*predictionlog.Header, *predictionlog.Entry, *outcome)) error {
		return j.each(of, func(h *predictionlog.Header, e *predictionlog.Entry) {
			if o := j.outcomeOf(e.Key); o != nil && o.arrived != 0 && wanted(o) {
				do(h, e, o)
			}
		})
	}
	if release.LabelColumn().Kind == schemas.Boolean {
		err = each(func(_ *predictionlog.Header, e *predictionlog.Entry, _ *outcome) {
			sheet.shared, sheet.served = append(sheet.shared, e.Shared[0]), append(sheet.served, e.Served()[0])
		})
		slices.Sort(sheet.shared)
		slices.Sort(sheet.served)
	}
	err = cmp.Or(err, each(sheet.add))
	if sheet.sheet != nil {
		sheet.finish(&p)
	}
	return p, err
}

// answerSheet scores logged predictions. Its rows hold the label, the shared and the served answer.
type answerSheet struct {
	scorecard.Scorer
	toRelease *schemas.Terms // converts a label
	series    bool
	naive     func(*predictionlog.Entry) features.Naive
	// For a boolean label, these hold all probabilities, sorted, and the rows hold quantiles instead.
	// The metrics depend only on the order, which a sheet's histograms would lose for close values.
	shared, served []float64

	header   *predictionlog.Header // of the first entry
	sheet    *scorecard.Sheet
	models   []scorecard.Predictor
	personal bool
	unlisted int64

	groups, clusters map[int32]int // number the period's own from 0
	batch            scorecard.Batch
	batchClusters    []int
}

// The positions in answerSheet.models, after the shared model.
const servedAt, reportedAt = 1, 2

func (j *joinedLog) newAnswerSheet(release *schemas.Schema) (*answerSheet, error) {
	label := *release.LabelColumn()
	if label.Kind == schemas.Numeric {
		label.Min, label.Max, label.LongTail = j.low, j.high, label.LongTail && j.low >= 0
	}
	s, err := scorecard.ForAnswers(label)
	if err != nil {
		return nil, err
	}
	own := *j.table.Schema()
	own.Columns = []schemas.Column{*own.LabelColumn()}
	return &answerSheet{Scorer: s, toRelease: schemas.NewTerms(&own, s.Stats.Schema()),
		series: scorecard.IsSeries(release), naive: j.naiveOf(release),
		groups: map[int32]int{}, clusters: map[int32]int{}}, nil
}

func (a *answerSheet) add(h *predictionlog.Header, e *predictionlog.Entry, o *outcome) {
	if a.sheet == nil {
		a.header, a.sheet = h, a.NewRecordedSheet(h.Constant, a.series)
		shared := a.Recorded(1)
		a.models = []scorecard.Predictor{shared, a.Recorded(1 + a.Outputs), shared}
		if len(h.Mean) > 0 && a.shared == nil { // an offset changes no order
			a.models[reportedAt] = a.RemoveRecordedOffset(shared, h.Constant, h.Mean)
		}
	}
	row := slices.Concat([]float64{0}, e.Shared, e.Served())
	if !a.toRelease.Into(row[:1], schemas.Row{o.label}) {
		a.unlisted++
		return
	}
	if a.shared != nil {
		row[1], row[2] = quantileOf(a.shared, row[1]), quantileOf(a.served, row[2])
	}
	a.personal = a.personal || len(e.Personal) > 0
	numberIn(a.groups, o.group)
	a.batch.Rows = append(a.batch.Rows, row)
	a.batchClusters = append(a.batchClusters, numberIn(a.clusters, o.cluster))
	if a.series {
		a.batch.Naive = append(a.batch.Naive, a.naive(e))
	}
	const batchValues = 1 << 14
	if len(a.batch.Rows)*len(row) >= batchValues {
		a.flush()
	}
}

func quantileOf(sorted []float64, x float64) float64 {
	below, _ := slices.BinarySearch(sorted, x)
	upTo, _ := slices.BinarySearch(sorted, math.Nextafter(x, 2))
	return float64(below+upTo) / float64(2*len(sorted))
}

func numberIn(numbers map[int32]int, id int32) int {
	if _, has := numbers[id]; !has {
		numbers[id] = len(numbers)
	}
	return numbers[id]
}

func (a *answerSheet) flush() {
	a.sheet.AddClustered(a.batch, a.batchClusters, a.models...)
	a.batch, a.batchClusters = scorecard.Batch{}, nil
}

func (a *answerSheet) finish(p *Period) {
	a.flush()
	p.setResults(a.Task, a.sheet, sheetLayout{served: servedAt, reported: reportedAt,
		personal: a.personal, offsetRemoved: len(a.header.Mean) > 0}, len(a.groups), a.unlisted)
	p.Cards.RareClasses = scorecard.HasRareClasses(a.Stats.Schema().LabelColumn().Kind,
		a.header.Constant)
}
