package inference

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Limits on the size and age of the prediction cache. Feedback can refer to a prediction by its id
// only while the prediction is cached.
const (
	maxRecentRows = 100_000
	maxRecentAge  = 24 * time.Hour
	// maxRecentImageBytes is the default memory limit of the cache while it contains images or
	// stored texts.
	maxRecentImageBytes = 128 << 20
	maxRecentRawBytes   = 32 << 20 // memory limit for raw inputs; see rawinputs.go
)

// prediction holds the inputs of one cached prediction request.
type prediction struct {
	id     [16]byte
	model  *model.Model  // the release's model, without parameters (release.outline)
	rows   []schemas.Row // nil if the request used the "features" tensor instead of columns
	count  int           // number of rows
	at     time.Time
	resent bool // true if it was not cached, so the feedback supplied its rows
	// undated records which rows had no time. It is set only if the resent field is true.
	undated []bool
	// zoneless is true if the time in some row had no time zone.
	zoneless bool

	extended     *schemas.Schema // nil unless readExtended parsed the inputs again
	extendedRows []schemas.Row
	rawInputs    schemas.Row // see packRawInputs
}

// recentPredictions is an in-memory cache of the latest predictions, which is lost on restart. Its
// entries contain no pointers, so the garbage collector, which runs often under load, does not need
// to scan them.
type recentPredictions struct {
	maxBytes int64        // memory limit; 0 means no limit
	erasing  sync.RWMutex // feedback holds a read lock from its cache lookup until its rows are stored

	mu            sync.Mutex // guards the fields below
	byID          map[[16]byte]uint64
	ring          []predictionEntry // prediction n is at index n % len(ring)
	first         uint64            // sequence number of the oldest prediction
	next          uint64            // sequence number of the next prediction
	rows          int
	rawValues     int64      // total number of float64s used by packed raw inputs
	models        []modelRef // unused elements have a nil model
	blocks        []*block   // storage for row values, oldest first
	capacity      int64      // capacity of all blocks, in values
	droppedBlocks uint32     // number of blocks dropped so far
	spare         *block     // the last dropped block, for reuse; may be nil
}

// modelRef holds a model and the number of cached predictions that refer to it.
type modelRef struct {
	model    *model.Model
	extended *schemas.Schema // if set, each prediction's extended rows are stored after its rows
	refs     int
}

// predictionEntry is the pointer-free form in which a prediction is cached.
type predictionEntry struct {
	id    [16]byte
	at    int64  // Unix time in nanoseconds
	model uint32 // index in models
	count int32  // number of rows
	// block and offset locate the prediction's values, which are in row-major order. Block numbers
	// include blocks that have already been dropped.
	block     uint32
	offset    uint32
	width     int32 // values per row; 0 if the inputs were not cached
	rawValues int32 // number of raw input values stored after the rows

	zoneless bool   // see prediction.zoneless
	erased   bool   // true if the inputs have been overwritten
	orphans  uint16 // rows without an owner, erased along with an owner's rows; see search
}

// block is a chunk of storage for row values. It is dropped when its last prediction is evicted.
type block struct {
	values []float64
	refs   int
}

const blockValues = 1 << 14

func newRecentPredictions() *recentPredictions {
	return &recentPredictions{byID: map[[16]byte]uint64{}, ring: make([]predictionEntry, 64)}
}

// add caches a prediction and evicts old ones. It copies p's data, and retains only the pointers to
// its model and extended schema.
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

// retainModel returns the index of p's model in m.models and increments its reference count.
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

// storeRows copies rows into the newest block, or into a new block if they do not fit, and returns
// their location.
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

// newBlock returns an empty block with a capacity of at least need values.
func (m *recentPredictions) newBlock(need int) *block {
	b := m.spare
	if b == nil || cap(b.values) < need {
		return &block{values: make([]float64, 0, max(blockValues, need))}
	}
	m.spare = nil
	b.values = b.values[:0]
	return b
}

// grow doubles the size of the ring buffer.
func (m *recentPredictions) grow() {
	ring := make([]predictionEntry, 2*len(m.ring))
	for n := m.first; n < m.next; n++ {
		ring[n%uint64(len(ring))] = m.ring[n%uint64(len(m.ring))]
	}
	m.ring = ring
}

// evict drops the oldest predictions until the cache is within its limits. The caller must hold
// m.mu.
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

// withinLimit reports whether the cache is within its memory limits. A single prediction is always
// allowed.
func (m *recentPredictions) withinLimit() bool {
	const entry = 160 // bytes per prediction in ring and byID, which both grow by doubling
	n, room := int64(m.next-m.first), m.maxBytes
	if room == 0 && slices.ContainsFunc(m.models, modelRef.hasWideRows) {
		room = maxRecentImageBytes
	}
	return n <= 1 || 8*m.rawValues <= maxRecentRawBytes &&
		(room == 0 || n*entry+8*(m.capacity-blockValues) <= room)
}

// hasWideRows reports whether the model's rows contain an image or a stored text.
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

// drop removes one prediction from the cache.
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
	// keep the last block, which is still being filled
	for len(m.blocks) > 1 && m.blocks[0].refs == 0 {
		m.capacity -= int64(cap(m.blocks[0].values))
		m.spare, m.blocks, m.droppedBlocks = m.blocks[0], m.blocks[1:], m.droppedBlocks+1
	}
}

// find returns the prediction with the given id, or nil if it is not cached.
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
	values := schemas.Row(slices.Clone(m.values(&r))) // copy, because the block may be reused
	p.rawInputs = slices.Clone(m.rawInputsOf(&r))
	own := p.count * int(r.width)
	p.rows = slices.Collect(slices.Chunk(values[:own], int(r.width)))
	if p.extended = m.models[r.model].extended; p.extended != nil {
		p.extendedRows = slices.Collect(slices.Chunk(values[own:], p.extended.Values()))
	}
	return p
}

// values returns the row values of a prediction whose inputs are cached. The caller must hold m.mu.
func (m *recentPredictions) values(r *predictionEntry) []float64 {
	n := int(r.count) * int(r.width)
	if extended := m.models[r.model].extended; extended != nil {
		n += int(r.count) * extended.Values()
	}
	return m.blocks[r.block-m.droppedBlocks].values[r.offset:][:n]
}

// rawInputsOf returns the packed raw inputs that are stored after a prediction's rows. The caller
// must hold m.mu.
func (m *recentPredictions) rawInputsOf(r *predictionEntry) []float64 {
	return m.blocks[r.block-m.droppedBlocks].values[int(r.offset)+len(m.values(r)):][:r.rawValues]
}
