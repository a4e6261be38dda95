package totals

import (
	"choir.example/internal/data/schemas"
)

const (
	// maxExamples bounds the time and memory of training. Beyond it, a table yields a random half,
	// quarter and so on of its totals. Features still read all of them.
	maxExamples = 1 << 18
	blockRows   = 512
)

// Block is a run of examples of one step. Blocks are in the order of time.
type Block struct {
	// Place identifies the block in later tables of the same node, and ascends.
	Place uint64
	// Rows counts all examples, and Validation those in that split.
	Rows, Validation int
	Step             int

	from int // the index of its first series
}

// Blocks returns the blocks of all examples. Callers must not modify them.
func (t *Table) Blocks() []Block { return t.blocks }

// Examples passes the totals of a block to `each`, as rows of the lines' schema. The row is reused.
// Its label may lie outside that schema's range.
func (t *Table) Examples(b Block, each func(row schemas.Row, validation bool)) {
	row, horizon := make(schemas.Row, t.schema.Values()), Horizon(t.history)
	isValidation := t.splitter(b.Step)
	for i, left := b.from, b.Rows; left > 0; i++ {
		if s := t.series[i]; t.isExample(s, b.Step, horizon) {
			t.write(row, s, b.Step)
			each(row, isValidation(s))
			left--
		}
	}
}

// Horizon returns the longest lead time in steps.
func Horizon(h *schemas.History) int {
	horizon, step := schemas.HorizonAndStep(h)
	return int(horizon / step)
}

// The purposes of draw.
const (
	drawLead = iota
	drawSample
	drawSplit
)

// draw returns a random number that depends only on its arguments, so examples are reproducible.
func draw(series uint64, step int, purpose uint64) uint64 {
	return mix(mix(series, uint64(step)), purpose)
}

// leadOf returns the lead time with which a total is an example. Each total is used once.
func leadOf(series uint64, step, horizon int) int {
	return 1 + int(draw(series, step, drawLead)%uint64(horizon))
}

func (t *Table) isExample(s *Series, step, horizon int) bool {
	return draw(s.id, step, drawSample)%t.thinned == 0 && t.IsActive(s, step-leadOf(s.id, step, horizon))
}

// splitter returns the test for the validation rows of a step. Without splitBy, they are random.
func (t *Table) splitter(step int) func(*Series) bool {
	periods := schemas.PeriodsOf(t.schema)
	if !periods.Exist() {
		return func(s *Series) bool { return draw(s.id, step, drawSplit)%schemas.ValidationEvery == 0 }
	}
	period, _ := periods.At(t.stored(t.start(step) + t.offset))
	return func(*Series) bool { return period%schemas.ValidationEvery == 0 }
}

func (t *Table) selectExamples() {
	for t.thinned = 1; !t.makeBlocks(); t.thinned *= 2 {
	}
}

// makeBlocks sets t.blocks, and reports whether they have at most maxExamples rows.
func (t *Table) makeBlocks() bool {
	t.blocks = nil
	rows, horizon := 0, Horizon(t.history)
	for step := t.first; step < t.End() && rows <= maxExamples; step++ {
		if !t.isOpen(step) {
			continue
		}
		n, isValidation := 0, t.splitter(step)
		for i, s := range t.series {
			if !t.isExample(s, step, horizon) {
				continue
			}
			if n%blockRows == 0 {
				t.blocks = append(t.blocks, Block{Place: uint64(step)<<16 | uint64(n/blockRows), Step: step,
					from: i})
			}
			b := &t.blocks[len(t.blocks)-1]
			b.Rows, n = b.Rows+1, n+1
			if isValidation(s) {
				b.Validation++
			}
		}
		rows += n
	}
	return rows <= maxExamples
}
