package inference

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Feedback is possible for this many predicted rows, and for this long.
const (
	maxRecentRows = 100_000
	maxRecentAge  = 24 * time.Hour
	// bytes for all predictions while some have images or kept texts, unless the server has a limit
	maxRecentImageBytes = 128 << 20
	maxRecentRawBytes   = 32 << 20 // bytes for the values that no schema knows
)

// prediction is one remembered request.
type prediction struct {
	id     [16]byte
	model  *model.Model  // the outline of its release
	rows   []schemas.Row // nil if the request had a tensor "features", which has no columns
	count  int           // number of rows
	at     time.Time
	resent bool // it was forgotten, and its rows came with feedback
	// if resent: for each row, whether it came without a time
	undated []bool
	// the time of some row named no zone
	zoneless bool

	extended     *schemas.Schema // nil unless readExtended read the inputs again
	extendedRows []schemas.Row
	rawInputs    schemas.Row // see packRawInputs
}

// recentPredictions remembers the latest predictions in memory; a restart forgets them. Its entries
// contain no pointers, so that the garbage collector, which runs often while the server is busy,
// need not scan them.
type recentPredictions struct {
	maxBytes int64        // bytes; 0: no limit
	erasing  sync.RWMutex // feedback holds it for reading, from find until its rows are stored

	mu            sync.Mutex // guards the fields below
	byID          map[[16]byte]uint64
	ring          []predictionEntry // prediction n is at n modulo its length
	first         uint64            // number of the oldest
	next          uint64            // number of the next one to come
	rows          int
	rawValues     int64      // values that the predictions have beside their rows
	models        []modelRef // an unused element has no model
	blocks        []*block   // values of rows, oldest first
	capacity      int64      // capacity of all blocks, in values
	droppedBlocks uint32     // number of blocks dropped so far
	spare         *block     // the last dropped block, for reuse; may be nil
}

// modelRef is a model and its number of remembered predictions.
type modelRef struct {
	model    *model.Model
	extended *schemas.Schema // if set, a prediction's wider rows follow its rows
	refs     int
}

// predictionEntry is the entry of a prediction.
type predictionEntry struct {
	id    [16]byte
	at    int64  // Unix, in nanoseconds
	model uint32 // index in models
	count int32  // number of rows
	// position of its values, row after row; block counts from the first block ever made
	block     uint32
	offset    uint32
	width     int32 // values in a row; 0 if the inputs are unknown
	rawValues int32 // further values behind its rows

	zoneless bool   // as in prediction
	erased   bool   // its inputs are overwritten
	orphans  uint16 // rows without an owner that went with an erased owner's; see search
}

// block is memory for values. It is dropped when its last prediction is forgotten.
type block struct {
	values []float64
	refs   int
}

const blockValues = 1 << 14

func newRecentPredictions() *recentPredictions {
	return &recentPredictions{byID: map[[16]byte]uint64{}, ring: make([]predictionEntry, 64)}
}

// add adds a prediction and forgets old ones. It keeps nothing of p but model and schema.
func (m *recentPredictions) add(p *prediction) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := predictionEntry{id: p.id, at: p.at.UnixNano(), model: m.retainModel(p), count: int32(p.count),
		zoneless: p.zoneless}
	if len(p.rows) > 0 {
		rows := append(slices.Clip(p.rows), p.extendedRows...)
		if p.rawInputs != nil {
			rows = append(rows, p.rawInputs)
		}
		r.width, r.rawValues = int32(len(p.rows[0])), int32(len(p.rawInputs))
		r.block, r.offset = m.storeRows(rows)
		m.rawValues += int64(r.rawValues)
	}
	if m.next-m.first == uint64(len(m.ring)) {
		m.grow()
	}
	m.ring[m.next%uint64(len(m.ring))] = r
	m.byID[p.id] = m.next
	m.next++
	m.rows += p.count
	m.evict(p.at)
}

// retainModel returns the index of a model in models, and counts one more prediction.
func (m *recentPredictions) retainModel(p *prediction) uint32 {
	free := len(m.models)
	for i, k := range m.models {
		if k.model == p.model && k.extended == p.extended {
			m.models[i].refs++
			return uint32(i)
		}
		if k.model == nil {
			free = i
		}
	}
	if free == len(m.models) {
		m.models = append(m.models, modelRef{})
	}
	m.models[free] = modelRef{p.model, p.extended, 1}
	return uint32(free)
}

// storeRows copies rows to the newest block or to a new one.
func (m *recentPredictions) storeRows(rows []schemas.Row) (number, offset uint32) {
	need := 0
	for _, row := range rows {
		need += len(row)
	}
	last := len(m.blocks) - 1
	if last < 0 || cap(m.blocks[last].values)-len(m.blocks[last].values) < need {
		m.blocks = append(m.blocks, m.newBlock(need))
		last++
		m.capacity += int64(cap(m.blocks[last].values))
	}
	b := m.blocks[last]
	offset = uint32(len(b.values))
	for _, row := range rows {
		b.values = append(b.values, row...)
	}
	b.refs++
	return m.droppedBlocks + uint32(last), offset
}

// newBlock returns a block with room for need values.
func (m *recentPredictions) newBlock(need int) *block {
	b := m.spare
	if b == nil || cap(b.values) < need {
		return &block{values: make([]float64, 0, max(blockValues, need))}
	}
	m.spare = nil
	b.values = b.values[:0]
	return b
}

// grow doubles the ring.
func (m *recentPredictions) grow() {
	ring := make([]predictionEntry, 2*len(m.ring))
	for n := m.first; n < m.next; n++ {
		ring[n%uint64(len(ring))] = m.ring[n%uint64(len(m.ring))]
	}
	m.ring = ring
}

// evict drops the oldest predictions. The caller holds m.mu.
func (m *recentPredictions) evict(now time.Time) {
	for m.first < m.next {
		r := &m.ring[m.first%uint64(len(m.ring))]
		if m.rows <= maxRecentRows && m.withinLimit() && now.UnixNano()-r.at <= int64(maxRecentAge) {
			return
		}
		m.first++
		m.drop(r)
	}
}

// withinLimit reports whether the predictions are within their room. The newest always is.
func (m *recentPredictions) withinLimit() bool {
	const entry = 160 // bytes in ring and order, which both grow by doubling
	n, room := int64(m.next-m.first), m.maxBytes
	if room == 0 && slices.ContainsFunc(m.models, modelRef.hasWideRows) {
		room = maxRecentImageBytes
	}
	return n <= 1 || 8*m.rawValues <= maxRecentRawBytes &&
		(room == 0 || n*entry+8*(m.capacity-blockValues) <= room)
}

// hasWideRows reports whether the rows have an image, or room for a kept text.
func (k modelRef) hasWideRows() bool {
	if k.model == nil || k.model.Schema == nil {
		return false
	}
	keepsText := func(c schemas.Column) bool { return c.KeepsText() }
	if slices.ContainsFunc(cmp.Or(k.extended, k.model.Schema).Columns, keepsText) {
		return true
	}
	name := k.model.Schema.ImageInput()
	return name != "" && hasColumn(k.model.Schema, name)
}

// drop forgets one prediction.
func (m *recentPredictions) drop(r *predictionEntry) {
	delete(m.byID, r.id)
	m.rows, m.rawValues = m.rows-int(r.count), m.rawValues-int64(r.rawValues)
	if k := &m.models[r.model]; k.refs == 1 {
		*k = modelRef{}
	} else {
		k.refs--
	}
	if r.width == 0 {
		return
	}
	m.blocks[r.block-m.droppedBlocks].refs--
	for len(m.blocks) > 1 && m.blocks[0].refs == 0 { // the last block is still in use
		m.capacity -= int64(cap(m.blocks[0].values))
		m.spare, m.blocks, m.droppedBlocks = m.blocks[0], m.blocks[1:], m.droppedBlocks+1
	}
}

// find returns a prediction, nil if it is not remembered.
func (m *recentPredictions) find(id [16]byte, now time.Time) *prediction {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.evict(now)
	n, ok := m.byID[id]
	if !ok {
		return nil
	}
	r := m.ring[n%uint64(len(m.ring))]
	p := &prediction{id: id, model: m.models[r.model].model, count: int(r.count),
		at: time.Unix(0, r.at), zoneless: r.zoneless}
	if r.width == 0 {
		return p
	}
	values := schemas.Row(slices.Clone(m.values(&r))) // the block may be reused
	p.rawInputs = slices.Clone(m.rawInputsOf(&r))
	own := p.count * int(r.width)
	p.rows = slices.Collect(slices.Chunk(values[:own], int(r.width)))
	if p.extended = m.models[r.model].extended; p.extended != nil {
		p.extendedRows = slices.Collect(slices.Chunk(values[own:], p.extended.Values()))
	}
	return p
}

// values returns the rows of a prediction with known inputs. The caller holds m.mu.
func (m *recentPredictions) values(r *predictionEntry) []float64 {
	n := int(r.count) * int(r.width)
	if extended := m.models[r.model].extended; extended != nil {
		n += int(r.count) * extended.Values()
	}
	return m.blocks[r.block-m.droppedBlocks].values[r.offset:][:n]
}

// rawInputsOf returns the values that follow those rows. The caller holds m.mu.
func (m *recentPredictions) rawInputsOf(r *predictionEntry) []float64 {
	return m.blocks[r.block-m.droppedBlocks].values[int(r.offset)+len(m.values(r)):][:r.rawValues]
}
