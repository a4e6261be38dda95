package personal

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// Examples are what adapting keeps of a node's rows.
type Examples struct {
	release           *model.Model
	predictor         task.Predictor
	label             label
	columns           []column
	train, validation dataset
	folds             []uint8   // of the validation rows
	features          []float32 // scratch
}

// dataset has the training or the validation rows.
type dataset struct {
	values  []float32 // by row and column
	y       []float32
	margins []float32 // of the release
}

// NewExamples returns no examples for a release that SupportsModel accepts.
func NewExamples(release *model.Model, p task.Predictor) *Examples {
	return &Examples{release: release, predictor: p, label: labelOf(release),
		columns: columnsOf(release.Schema)}
}

// Further rows than the newest so many would hardly improve the few trees, or their weight.
const (
	maxTrainingRows   = 1 << 17
	maxValidationRows = 1 << 14
	maxBytes          = 96 << 20
)

// Bytes returns about the most memory that adapting to so many rows takes.
func (e *Examples) Bytes(rows int) int64 {
	const scratch = 1 << 19
	l, columns := e.label, len(e.columns)
	return scratch + int64(columns)*4*binCount +
		residualTreeParams().bytes(l, columns, residualTrees) +
		localTreeParams().bytes(l, columns, slices.Max(localTreeCounts())) +
		int64(rows)*int64(5*columns+20*l.Margins+40)
}

// Capacity returns how many of the newest training and validation rows to add, so that adapting
// takes at most so many bytes.
func (e *Examples) Capacity(bytes int64) (training, validation int) {
	fixed := e.Bytes(0)
	rows := int(max(min(bytes, maxBytes)-fixed, 0) / (e.Bytes(1) - fixed))
	validation = min(rows/5, maxValidationRows)
	return min(rows-validation, maxTrainingRows), validation
}

// Reserve makes room for so many rows.
func (e *Examples) Reserve(training, validation int) {
	for p, n := range map[*dataset]int{&e.train: training, &e.validation: validation} {
		p.values, p.y = slices.Grow(p.values, n*len(e.columns)), slices.Grow(p.y, n)
		p.margins = slices.Grow(p.margins, n*e.label.Margins)
	}
}

// AddTraining adds rows of the release's schema to learn from. It keeps none of their memory.
func (e *Examples) AddTraining(rows []schemas.Row) { e.add(&e.train, rows) }

// AddValidation adds rows on which the parts of the model are weighted.
func (e *Examples) AddValidation(rows []schemas.Row) {
	e.add(&e.validation, rows)
	for _, row := range rows {
		e.folds = append(e.folds, uint8(Fold(row)))
	}
}

func (e *Examples) add(p *dataset, rows []schemas.Row) {
	eachBatch(e.release, e.predictor, rows, &e.features, func(rows []schemas.Row, out, y []float32) {
		p.y = append(p.y, y...)
		for i, row := range rows {
			p.margins = append(p.margins, out[i*e.label.Outputs:][:e.label.Margins]...)
			for _, c := range e.columns {
				p.values = append(p.values, float32(row[c.At]))
			}
		}
	})
}

// eachBatch calls do with some rows at a time, a release's outputs for them, and their labels.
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

// Predict returns a release's outputs for rows, and their labels. adjust changes the outputs, and
// may be nil.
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

// Evaluate returns the sums of a release's task over rows. adjust is as in Predict.
func Evaluate(
	m *model.Model, t task.Task, p task.Predictor, rows []schemas.Row,
	adjust func([]schemas.Row, []float32),
) (sum model.Evaluation) {
	eachBatch(m, p, rows, new([]float32), func(rows []schemas.Row, out, y []float32) {
		if adjust != nil {
			adjust(rows, out)
		}
		sum.Add(t.Measure(out, y))
	})
	return sum
}

// binned has rows as trees read them.
type binned struct {
	all   []uint8
	width int
	y     []float32
}

func (b *binned) bins(row int) []uint8 { return b.all[row*b.width:][:b.width] }

// binningSampleRows is the number of rows that decide on the bins.
const binningSampleRows = 1 << 14

// fitBins chooses the bins of each column by the training rows.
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

// bin gives up the part's values.
func (p *dataset) bin(columns []column) *binned {
	b := &binned{all: make([]uint8, len(p.values)), width: len(columns), y: p.y}
	for i, v := range p.values {
		b.all[i] = columns[i%b.width].bin(v)
	}
	p.values = nil
	return b
}
