package personal

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// Examples holds the data that the Adapt function needs for each of a node's rows: the features,
// the label and the release's outputs.
type Examples struct {
	release           *model.Model
	predictor         task.Predictor
	label             label
	columns           []column
	groups            Groups
	goal              intervalGoal
	train, validation dataset
	folds             []uint8   // cross-validation fold (0 or 1) of each validation row
	features          []float32 // scratch buffer
}

// dataset holds either the training rows or the validation rows.
type dataset struct {
	values  []float32 // feature values, in row-major order
	y       []float32
	margins []float32 // the release's raw outputs for each row, such as logits
	groups  []uint32  // a hash of each row's group; nil without a group column
	// For validation rows, the bounds of the release's interval minus its predicted value.
	offsets [][2]float32
}

// NewExamples returns an empty set of examples for a release. SupportsModel must be true for the
// release.
func NewExamples(release *model.Model, p task.Predictor) *Examples {
	return &Examples{release: release, predictor: p, label: labelOf(release),
		columns: columnsOf(release.Schema), groups: GroupsOf(release.Schema),
		goal: intervalGoalOf(release)}
}

// Limits on the rows and memory used to train a personal model. Only the newest rows are used. A
// personal model has few trees, so more rows would hardly help to fit the trees or to choose their
// weight.
const (
	maxTrainingRows   = 1 << 17
	maxValidationRows = 1 << 14
	maxBytes          = 96 << 20
)

// Bytes estimates the peak memory needed to adapt to the given number of rows.
func (e *Examples) Bytes(rows int) int64 {
	const scratch = 1 << 19
	l, columns := e.label, len(e.columns)
	perRow := 5*columns + 20*l.Margins + 40
	if e.groups.hasColumn() || e.goal.coverage > 0 {
		perRow += 8
	}
	return scratch + int64(columns)*4*binCount +
		residualTreeParams().bytes(l, columns, residualTrees) +
		localTreeParams().bytes(l, columns, slices.Max(localTreeCounts())) +
		int64(rows)*int64(perRow)
}

// Capacity returns how many training and validation rows can be added without exceeding the given
// memory limit. Callers should add the newest rows.
func (e *Examples) Capacity(bytes int64) (training, validation int) {
	fixed := e.Bytes(0)
	rows := int(max(min(bytes, maxBytes)-fixed, 0) / (e.Bytes(1) - fixed))
	validation = min(rows/5, maxValidationRows)
	return min(rows-validation, maxTrainingRows), validation
}

// Reserve preallocates memory for the given numbers of rows.
func (e *Examples) Reserve(training, validation int) {
	for p, n := range map[*dataset]int{&e.train: training, &e.validation: validation} {
		p.values, p.y = slices.Grow(p.values, n*len(e.columns)), slices.Grow(p.y, n)
		p.margins = slices.Grow(p.margins, n*e.label.Margins)
	}
}

// AddTraining adds training rows, which must follow the release's schema. It does not retain the
// slices.
func (e *Examples) AddTraining(rows []schemas.Row) { e.add(&e.train, rows) }

// AddValidation adds validation rows, which are used to weight the components of the personal
// model.
func (e *Examples) AddValidation(rows []schemas.Row) {
	e.add(&e.validation, rows)
	for _, row := range rows {
		e.folds = append(e.folds, uint8(e.groups.Fold(row)))
	}
}

func (e *Examples) add(p *dataset, rows []schemas.Row) {
	eachBatch(e.release, e.predictor, rows, &e.features, func(rows []schemas.Row, out, y []float32) {
		p.y = append(p.y, y...)
		for i, row := range rows {
			z := out[i*e.label.Outputs:]
			p.margins = append(p.margins, z[:e.label.Margins]...)
			if e.goal.coverage > 0 && p == &e.validation {
				p.offsets = append(p.offsets, [2]float32{z[1] - z[0], z[2] - z[0]})
			}
			if e.groups.hasColumn() {
				p.groups = append(p.groups, e.groups.hash(row))
			}
			for _, c := range e.columns {
				p.values = append(p.values, float32(row[c.At]))
			}
		}
	})
}

// eachBatch splits rows into batches. It passes each batch to the callback, together with the
// release's outputs and the labels for that batch.
func eachBatch(
	m *model.Model, p task.Predictor, rows []schemas.Row, scratch *[]float32,
	do func(rows []schemas.Row, outputs, y []float32),
) {
	inputs, outputs := m.Network.Inputs(), m.Network.Outputs()
	for some := range slices.Chunk(rows, max(1<<16/(inputs+outputs), 1)) {
		n := len(some)
		all := slices.Grow((*scratch)[:0], n*(inputs+outputs+1))[:n*(inputs+outputs+1)]
		x, out, y := all[:n*inputs], all[n*inputs:][:n*outputs], all[n*(inputs+outputs):]
		m.Statistics.RowFeatures(some, x)
		m.Statistics.RowLabels(some, y)
		p.Predict(x, out)
		do(some, out, y)
		*scratch = all
	}
}

// Predict returns a release's outputs for the given rows, and the rows' labels. The `adjust`
// callback is optional, and may modify the outputs in place.
func Predict(
	m *model.Model, p task.Predictor, rows []schemas.Row, adjust func([]schemas.Row, []float32),
) (outputs, y []float32) {
	eachBatch(m, p, rows, new([]float32), func(rows []schemas.Row, out, labels []float32) {
		if adjust != nil {
			adjust(rows, out)
		}
		outputs, y = append(outputs, out...), append(y, labels...)
	})
	return outputs, y
}

// binned holds rows whose values have been replaced by bin numbers.
type binned struct {
	all   []uint8
	width int
	y     []float32
}

func (b *binned) bins(row int) []uint8 { return b.all[row*b.width:][:b.width] }

// binningSampleRows is the maximum number of rows sampled to choose the bins.
const binningSampleRows = 1 << 14

// fitBins chooses the bins of each column from a sample of the training rows.
func (e *Examples) fitBins() {
	n, width := len(e.train.y), len(e.columns)
	sample := make([]float32, min(n, binningSampleRows))
	for j := range e.columns {
		for i := range sample {
			sample[i] = e.train.values[int(int64(i)*int64(n)/int64(len(sample)))*width+j]
		}
		e.columns[j].fitBins(sample)
	}
}

// bin converts the dataset's values to bin numbers and frees the original values.
func (p *dataset) bin(columns []column) *binned {
	b := &binned{all: make([]uint8, len(p.values)), width: len(columns), y: p.y}
	for i, v := range p.values {
		b.all[i] = columns[i%b.width].bin(v)
	}
	p.values = nil
	return b
}
