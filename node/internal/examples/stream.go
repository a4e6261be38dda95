package examples

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
)

// stream is a model.Source that streams rows from the store. A shuffled pass loads blocks from
// across the table into a buffer and shuffles the buffer (Xu et al. 2022, "In-Database Machine
// Learning with CorgiPile"). Unlike CorgiPile, it stratifies the blocks, so that each buffer gets
// an equal share from every region of the table. A table that is sorted by time or label therefore
// trains like a shuffled one.
type stream struct {
	*rows
	stats *schemas.Statistics
	width int
	// owners reads the rows grouped by row owner. It is nil unless the schema has item histories.
	owners *ownerReader
	w      *window // row buffer, used if owners is nil

	periods     schemas.Periods
	calibration *[]bool // for the rows read in this pass; see family.SetCalibration

	rng    *rand.Rand    // nil for a pass in stored order
	blocks []int32       // blocks not yet read in this pass
	left   []schemas.Row // rows in the buffer that have not been read yet
}

// shuffleBytes is the maximum size of the buffer in which streamed rows are shuffled. It is enough
// for a few hundred blocks of rows.
const shuffleBytes = 16 * mib

func (s *rows) stream(stats *schemas.Statistics) (_ *stream, err error) {
	st := &stream{rows: s, stats: stats, width: stats.Schema().Features(), calibration: new([]bool)}
	if s.gathers {
		st.owners, err = s.histories()
	}
	return st, err
}

func (s *stream) Len() int { return s.n }

// Room returns how much memory a model, such as a tree ensemble, may use to cache per-example
// state. This is the memory that the stream does not need for its row buffer.
func (s *stream) Room() int64 { return s.maxBytes / 2 }

func (s *stream) Begin(rng *rand.Rand) {
	s.rng, s.left, s.blocks, *s.calibration = nil, nil, nil, nil
	seed := uint64(0)
	if rng != nil {
		seed = rng.Uint64()
		s.rng = rand.New(rand.NewPCG(seed, 0x77696e646f77))
	}
	if s.owners != nil {
		s.owners.begin(seed)
		return
	}
	largest := 0
	for block, n := range s.counts {
		largest = max(largest, int(n))
		if n > 0 {
			s.blocks = append(s.blocks, int32(block))
		}
	}
	size := largest
	if rng != nil {
		size = min(max(size, s.rowsThatFit(min(s.maxBytes/2, shuffleBytes))), s.n)
		s.blocks = spread(s.blocks, (s.n+size-1)/size, s.rng)
	}
	if s.w == nil || cap(s.w.rows) < size {
		s.w = newWindow(size, s.values)
	}
}

// spread orders a table's blocks for a shuffled pass. The pass loads the blocks in n batches, where
// n is the `windows` argument. spread divides the table into groups of n consecutive blocks, and
// gives each batch one random block from each group. Every batch thus has blocks from across the
// whole table.
func spread(blocks []int32, windows int, rng *rand.Rand) []int32 {
	shuffle := func(b []int32) { rng.Shuffle(len(b), func(i, j int) { b[i], b[j] = b[j], b[i] }) }
	for run := range slices.Chunk(blocks, windows) {
		shuffle(run)
	}
	order := make([]int32, 0, len(blocks))
	for first := range windows {
		from := len(order)
		for i := first; i < len(blocks); i += windows {
			order = append(order, blocks[i])
		}
		// Also shuffle the blocks within each batch. The buffer holds a limited number of rows, so
		// it may become full partway through a batch.
		shuffle(order[from:])
	}
	return order
}

func (s *stream) Read(x, y []float32) error {
	if len(x) != len(y)*s.width {
		return fmt.Errorf("cannot read %d feature values for %d labels; expected %d feature values "+
			"per label",
			len(x), len(y),
			s.width)
	}
	for len(y) > 0 {
		if len(s.left) == 0 {
			if err := s.fill(); err != nil {
				return err
			}
		}
		n := min(len(y), len(s.left))
		s.stats.RowFeatures(s.left[:n], x[:n*s.width])
		s.stats.RowLabels(s.left[:n], y[:n])
		*s.calibration = s.periods.AppendCalibration(*s.calibration, s.left[:n]...)
		s.left, x, y = s.left[n:], x[n*s.width:], y[n:]
	}
	return nil
}

// fill loads the next batch of rows, which may be empty.
func (s *stream) fill() error {
	switch o := s.owners; {
	case o == nil && len(s.blocks) > 0:
		if err := s.fillBlocks(); err != nil {
			return err
		}
	case o != nil && !o.done:
		if err := o.fill(); err != nil {
			return err
		}
		s.left = o.gathered()
	default:
		return errMiscounted(s.n)
	}
	rows := s.left
	if s.rng != nil {
		s.rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	}
	return nil
}

func (s *stream) fillBlocks() error {
	s.w.reset()
	for len(s.blocks) > 0 && len(s.w.rows)+int(s.counts[s.blocks[0]]) <= cap(s.w.rows) {
		err := s.read(int(s.blocks[0]), func(row schemas.Row, _ bool) { s.w.add(s.withVectors(row)) })
		if err != nil {
			return err
		}
		s.blocks = s.blocks[1:]
	}
	s.left = s.w.rows
	return nil
}
